package shipped

import (
	"math"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// margin is how far a figure of the pool may be below and above that of the single engine.
type margin struct{ below, above float64 }

// bounds are the margins of a kind of limit. They count requests, not tokens.
type bounds struct {
	burst     margin // admissions of requests that arrive at once
	admitted  margin // admissions of single requests so far
	modest    margin // admissions of a client below its limit
	remaining margin
}

// edge allows for a request that meets a new token or a free slot on only one side, because the pool decides a little later.
const edge = 1

// bounds returns the margins that apply now.
func (c *comparison) bounds() bounds {
	switch m := c.meter; {
	case !c.counts():
		return bounds{}
	case m.AsksOwner(), m.InFlight:
		return bounds{admitted: margin{edge, edge}, remaining: margin{2, 2}}
	case m.Sharing == policy.Local:
		return bounds{burst: c.onceAtEachNode(), admitted: c.onceAtEachNode(), remaining: margin{edge, float64(c.burst())}}
	case m.Sharing == policy.Exact:
		return c.exactBounds()
	case c.hasRecords:
		return c.gossipQuotaBounds()
	}
	return c.gossipRateBounds()
}

func (c *comparison) exactBounds() bounds {
	burst := float64(c.burst())
	if !c.hasRecords { // a busy client's whole burst can be leased, and leased tokens count as used
		return bounds{admitted: margin{c.tenth() + poolSize, edge}, remaining: margin{burst, burst/2 + edge}}
	}
	// A node shows what was left at its last grant, so it misses what the others have admitted since then. That has no
	// bound in tokens, so a quarter of the burst is only a ceiling for these clients.
	return bounds{admitted: margin{edge, 0}, remaining: margin{c.left(&c.one)/8 + edge, burst / 4}}
}

func (c *comparison) gossipQuotaBounds() bounds {
	tooStrict := float64(c.burst())/30 + edge
	unreported := c.left(&c.pool) * (1./4 + 1./8) // unsentPart and untoldPart of package record
	return bounds{burst: c.gossipBurst(), admitted: margin{tooStrict, c.inTransit()}, remaining: margin{tooStrict, unreported + c.inTransit()}}
}

func (c *comparison) gossipRateBounds() bounds {
	burst := float64(c.burst())
	extra := 0.02*float64(c.one.admitted) + poolSize
	if c.meter.Fair != nil { // one engine keeps this part of the burst for newcomers
		extra += 0.18 * burst
	}
	delayed := float64(limit.Second/10) / float64(c.interval()) // correctionTime of package estimate
	unreported := max(0.1*burst, 2.5*poolSize)                  // its leeway
	estimated := unreported + 0.18*burst + c.inTransit()        // its coarseTolerance
	return bounds{burst: c.gossipBurst(), admitted: margin{max(c.tenth(), delayed) + edge, extra}, remaining: margin{estimated, estimated}}
}

func (c *comparison) gossipBurst() margin {
	if c.meter.Cautious {
		return margin{poolSize, poolSize}
	}
	return c.onceAtEachNode()
}

func (c *comparison) onceAtEachNode() margin {
	return margin{0, float64((poolSize - 1) * c.one.admitted)}
}

// tenth is what a greedy client may lose.
func (c *comparison) tenth() float64 { return float64(c.one.admitted) / 10 }

// inTransit is "two requests, or the requests of a few milliseconds".
func (c *comparison) inTransit() float64 { return max(2, float64(gossip.Delay)/float64(c.loopPause())) }

// left returns for how many more requests the last answer of a side has shown tokens.
func (c *comparison) left(s *side) float64 { return float64(s.last.Remaining / c.charge.Cost) }

// retryMargin is a second, plus the time to repay what one side has admitted more than the other.
func (c *comparison) retryMargin() margin {
	seconds := 1 + math.Abs(float64(c.pool.admitted-c.one.admitted))*c.interval().Duration().Seconds()
	return margin{seconds, seconds}
}

// awaitsTokens reports whether a side has answered Retry-After: 1 because leases, holds or slots may return at any time.
func (c *comparison) awaitsTokens(s *side) bool {
	m := c.meter
	return s.retryAfter() == 1 && (m.InFlight || m.ResponseCost || m.Sharing == policy.Exact)
}

func (s *side) retryAfter() int64 { return quotafields.WaitSeconds(&s.last) }

func (c *comparison) compareAnswers() {
	b := c.bounds()
	c.compareAdmissions(b.admitted)
	c.compare("remaining", c.left(&c.pool), c.left(&c.one), b.remaining)
	if c.pool.last.Denied && c.one.last.Denied && !c.awaitsTokens(&c.pool) && !c.awaitsTokens(&c.one) {
		c.compare("Retry-After", float64(c.pool.retryAfter()), float64(c.one.retryAfter()), c.retryMargin())
	}
}

func (c *comparison) compareAdmissions(m margin) {
	c.compare("admitted", float64(c.pool.admitted), float64(c.one.admitted), m)
}

func (c *comparison) compare(what string, pool, one float64, m margin) {
	if pool < one-m.below || pool > one+m.above {
		c.fail("%s is %v in the pool and %v at one engine, want at most %.1f less or %.1f more", what, pool, one, m.below, m.above)
	}
}
