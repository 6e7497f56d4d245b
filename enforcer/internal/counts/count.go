package counts

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Count is what clients have used of one counter at this enforcer, and what was not refilled since. The
// sum over all enforcers is what the pool has counted.
type Count struct {
	Limit     uint64
	Variant   uint16
	Algorithm decide.Algorithm
	Tokens    float64
	At        limit.Instant // of the last change
	Ends      limit.Instant // without further changes, no token is left then

	// Other depends on the algorithm. For a bucket, it is what clients had used at all enforcers. For
	// a sliding window, it is Tokens of the window before this one.
	Other float32

	changed bool // it is in table.changed
}

// add applies a change of the engine.
func (c *Count) add(now limit.Instant, change *usage.Change) {
	p, reset := change.Params, change.Cause == usage.Reset
	if reset || c.Algorithm != p.Algorithm() {
		c.Other = 0
	}
	if reset {
		c.Tokens = 0
	}
	c.advance(p, now)
	c.Limit, c.Variant, c.Algorithm = change.Counter.Limit, change.Counter.Variant, p.Algorithm()
	c.Tokens += float64(change.Price)
	c.At = now
	switch p.Algorithm() {
	case decide.Bucket:
		used := max(float64(change.Used), math.Abs(c.Tokens)) // the engine may have evicted the counter
		c.Other = float32(used)
		c.Ends = now.Add(limit.Span(used/rate(p)) + limit.Second)
	case decide.Sliding:
		c.Ends = now.Add(2 * p.Per())
	case decide.Strict: // a count does not say when its tokens return, so all stay until the last one does
		c.Tokens = min(c.Tokens, float64(change.Used))
		c.Ends = p.IdleAt(p.Debit(decide.State{}, now, 1))
	default:
		c.Ends = p.WindowEnd(now)
	}
}

// advance subtracts what was refilled since the last change.
//
// The refill of a bucket belongs to the tokens of all enforcers. Each subtracts its part of it, so the sum
// over all enforcers stays right. An enforcer without requests does not know that clients go on at others.
// It then subtracts too much, and the sum is too low, but never too high.
func (c *Count) advance(p *decide.Params, now limit.Instant) {
	switch p.Algorithm() {
	case decide.Bucket:
		if refill := rate(p) * float64(now.Sub(c.At)); refill > 0 && c.Other > 0 {
			c.Tokens *= max(0, 1-refill/float64(c.Other))
		}
	case decide.Sliding:
		switch windows(p, now) - windows(p, c.At) {
		case 0:
		case 1:
			c.Other, c.Tokens = float32(c.Tokens), 0
		default:
			c.Other, c.Tokens = 0, 0
		}
	default:
		if p.WindowEnd(c.At) <= now {
			c.Tokens = 0
		}
	}
}

// Left returns the tokens that count at a time without further changes, under the present parameters of
// the limit. P is nil if the limit no longer exists.
func (c Count) Left(p *decide.Params, now limit.Instant) limit.Amount {
	if c.Ends <= now {
		return 0
	}
	if p == nil || c.Algorithm != p.Algorithm() { // the policy has changed
		return limit.Amount(math.Round(c.Tokens))
	}
	now = max(now, c.At)
	c.advance(p, now)
	if p.Algorithm() == decide.Sliding {
		passed := float64(limit.Span(now) % p.Per())
		c.Tokens += float64(c.Other) * (1 - passed/float64(p.Per()))
	}
	return limit.Amount(math.Round(c.Tokens))
}

// rate returns the refill of a bucket in tokens per nanosecond.
func rate(p *decide.Params) float64 { return float64(p.Requests()) / float64(p.Per()) }

// windows returns the number of a sliding window.
func windows(p *decide.Params, t limit.Instant) int64 { return int64(t) / int64(p.Per()) }
