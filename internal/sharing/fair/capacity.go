package fair

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Capacity is a rate that clients share, as one node sees it. Its exported methods are safe for
// concurrent use.
type Capacity struct {
	id    uint64 // of the limit
	rule  *Rule
	level atomic.Uint64 // bits of the water level
	draws atomic.Uint64 // state of the generator that rounds prices

	claimed     atomic.Int64 // see Claim
	peers       atomic.Int32 // other nodes of the pool
	bypassFull  atomic.Int64 // the Instant when the bypass is full, see Room; changed only under mu
	recoveredAt atomic.Int64 // the Instant when a deep overdraft is repaid at the latest

	mu                    sync.Mutex
	usage                 usage    // since the last report; guarded by mu
	active, denied        []sample // the same, by variant
	paidCalls, paidTokens float64  // the same, including unserved requests
	surge                 float64  // paidTokens at which the node stops lending; guarded by mu

	// The other fields belong to the Node.
	levelAt    limit.Instant // when an owner last set the level
	ownedSince limit.Instant // 0: another node is the owner
	wasUsed    bool          // the last report had requests
	control    control
}

// usage is what a node admitted: a sum in Capacity, and per second in a report.
type usage struct {
	calls  float64
	tokens float64

	// free and held divide the tokens that clients paid for, including unserved ones. Free is the part
	// that another water level would not change.
	free float64

	// held is the other part, divided by the water level. Per second, that is the sum of the weights
	// of the clients that are held back.
	held float64
}

func (u usage) plus(o usage, factor float64) usage {
	return usage{u.calls + o.calls*factor, u.tokens + o.tokens*factor, u.free + o.free*factor, u.held + o.held*factor}
}

func newCapacity(id uint64, r *Rule, seed uint64) *Capacity {
	n := len(r.Classes)
	c := &Capacity{id: id, rule: r, active: make([]sample, n), denied: make([]sample, n), control: newControl(r)}
	c.setLevel(r.Total)
	c.draws.Store(seed)
	c.resetLocked()
	return c
}

// Level returns the water level.
func (c *Capacity) Level() float64 { return math.Float64frombits(c.level.Load()) }

func (c *Capacity) setLevel(level float64) { c.level.Store(math.Float64bits(level)) }

// burst returns the tokens that a full bucket buys.
func (c *Capacity) burst(variant uint16) float64 {
	return c.rule.Share(variant, c.Level()) * seconds(c.rule.BurstTime)
}

// Price returns what some tokens take from the bucket of a client. It rounds up or down at random,
// so that the mean is exact.
func (c *Capacity) Price(variant uint16, tokens limit.Amount) limit.Amount {
	const maxPrice = float64(decide.MaxRequests)
	return limit.Amount(max(-maxPrice, min(maxPrice, math.Floor(float64(tokens)*BucketSize/c.burst(variant)+c.draw()))))
}

// TokenPrice returns the price of one token, at most a full bucket.
func (c *Capacity) TokenPrice(variant uint16) float64 { return BucketSize / max(1, c.burst(variant)) }

// Tokens returns how many tokens the content of a bucket buys.
func (c *Capacity) Tokens(variant uint16, content limit.Amount) limit.Amount {
	return limit.Amount(float64(content) * c.burst(variant) / BucketSize)
}

// Wins decides at random on a request whose price exceeds a full bucket. The client pays a full bucket for
// each draw, so it gets its share on average.
func (c *Capacity) Wins(price limit.Amount) bool { return c.draw()*float64(price) < BucketSize }

// draw returns a pseudo-random number from 0 to below 1 (SplitMix64).
func (c *Capacity) draw() float64 {
	x := c.draws.Add(0x9e3779b97f4a7c15)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64(x>>11) / (1 << 53)
}

// Decision is the result of one charge to the bucket of a client.
type Decision struct {
	Client  limit.Key
	Variant uint16
	Tokens  limit.Amount // that the client used; negative for a refund
	Left    limit.Amount // content of the bucket afterwards
	Denied  bool

	// Unserved means that the client has paid for Tokens, but the total bucket had no room for them.
	Unserved bool
}

// Count adds a decision to the next report.
func (c *Capacity) Count(d Decision) {
	level := c.Level()
	tokens := float64(d.Tokens)
	followsLevel := c.rule.Share(d.Variant, level) == c.rule.Class(d.Variant).Weight*level
	c.mu.Lock()
	defer c.mu.Unlock()
	c.active[d.Variant].add(uint32(d.Client.Lo))
	if d.Denied {
		c.denied[d.Variant].add(uint32(d.Client.Lo))
	}
	if tokens > 0 {
		c.paidCalls++
	}
	c.paidTokens += tokens
	if !d.Unserved {
		c.usage.tokens += tokens
		if tokens > 0 {
			c.usage.calls++
		}
	}
	if d.Left < heldBelow && followsLevel {
		c.usage.held += tokens / level
	} else {
		c.usage.free += tokens
	}
	if c.paidTokens > c.surge && c.paidCalls >= averageRequests {
		c.stopLendingLocked()
	}
}

// stopLendingLocked lowers the water level before the owner does. This node sees only some of the
// clients, so the result is not below the guaranteed level.
func (c *Capacity) stopLendingLocked() {
	clients := make([]float64, len(c.active))
	for variant, s := range c.active {
		clients[variant] = float64(len(s))
	}
	c.setLevel(min(c.Level(), c.rule.levelFor(c.rule.Total, clients)))
	c.surge = 2 * c.paidTokens
}

// report returns the messages about the decisions since its last call, which was some time ago.
func (c *Capacity) report(ago limit.Span) (all []message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for variant := range c.active {
		if s := c.active[variant]; len(s) > 0 {
			all = append(all, message{kind: kindActive, limit: c.id, variant: uint16(variant), sample: append(sample(nil), s...)})
		}
		if s := c.denied[variant]; len(s) > 0 {
			all = append(all, message{kind: kindDenied, limit: c.id, variant: uint16(variant), sample: append(sample(nil), s...)})
		}
	}
	used := len(all) > 0
	if used || c.wasUsed {
		all = append(all, message{kind: kindUsage, limit: c.id, usage: usage{}.plus(c.usage, 1/seconds(ago))})
	}
	c.wasUsed = used
	c.resetLocked()
	return all
}

func (c *Capacity) resetLocked() {
	c.surge = surgeFactor * min(c.paidTokens, c.rule.Total*seconds(interval))
	c.usage = usage{}
	c.paidCalls = 0
	c.paidTokens = 0
	for variant := range c.active {
		c.active[variant] = c.active[variant][:0]
		c.denied[variant] = c.denied[variant][:0]
	}
}
