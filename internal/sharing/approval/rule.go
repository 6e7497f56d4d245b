package approval

import (
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// IsSmall reports whether a rate is small enough to ask its owner for each request. That does not depend on the size of the pool.
func IsSmall(p *decide.Params) bool {
	return p.Burst() <= MaxBurst && float64(p.Requests())*float64(limit.Second) <= MaxRate*float64(p.Per())
}

// Lag returns how far a node's copy of a small bucket may be behind the owner's counter, because it has learned of some tokens
// late. A request that is early by less than that asks the owner too, and passes if it is approved. Otherwise a client could be
// denied after it has waited as long as it was told to.
func Lag(p *decide.Params) limit.Span {
	if p.Algorithm() != decide.Bucket { // the messages about a window say when its tokens were used
		return 0
	}
	return min(maxLag, p.Per()/limit.Span(p.Requests())/lagsPerToken)
}

// Record returns the state of a counter by this node's copy of its record.
type Record func(now limit.Instant, key limit.Key) decide.State

// Rule is one rate of a limit. Make one with NewRule or NewLargeRule, and pass it to Node.SetRules before you use it.
type Rule struct {
	rate
	limit    uint64
	large    bool
	record   Record
	replaced *replacedRate // the first of those that the edit to this rate has replaced; their counters carry over

	spentUntil atomic.Int64 // an Instant; each approval moves it by approvalEvery
}

// rate is the part of a Rule that gives a counter its meaning.
type rate struct {
	id     uint64 // changes with the rate, so an owner with another policy does not judge a question
	params *decide.Params
	since  limit.Instant // since when this node has had the rate without a break
}

// replacedRate is one in a list. A slice would make each Rule larger.
type replacedRate struct {
	rate
	next *replacedRate
}

func (r *rate) covers(c *counter) bool { return c.rule == r.id && c.changedAt >= r.since }

// NewRule returns the Rule for a small rate of a limit. The record is nil if the limit has none.
func NewRule(limitID uint64, p *decide.Params, record Record) *Rule {
	return &Rule{rate: newRate(limitID, p, strconv.FormatBool(record != nil)), limit: limitID, record: record}
}

// NewLargeRule returns the Rule for a rate that asks only during a sudden burst. If its clients have quotas of their own, pass
// the highest possible one: the questions say what is left.
func NewLargeRule(limitID uint64, p *decide.Params) *Rule {
	return &Rule{rate: newRate(limitID, p, "large"), limit: limitID, large: true}
}

func newRate(limitID uint64, p *decide.Params, kind string) rate {
	const anyTime = 1 << 60 // the end of its window tells time zones and start days apart
	text := fmt.Sprintf("%d %d %d %d %d %d %s", limitID, p.Algorithm(), p.Requests(), p.Per(), p.Burst(), p.WindowEnd(anyTime), kind)
	return rate{id: ring.Hash(limit.NodeID(text)), params: p}
}

// Burst returns that of the rule's rate.
func (r *Rule) Burst() limit.Amount { return r.params.Burst() }

// IsLarge reports whether the rule asks only during a sudden burst. It is false for nil.
func (r *Rule) IsLarge() bool { return r != nil && r.large }

// mayAsk reports whether the budget has room for another approval. A client with a full counter may use only half of what
// is saved, so that a flood of new clients leaves the budget to those that are nearer to their limit.
func (r *Rule) mayAsk(now limit.Instant, isFull bool) bool {
	spent := limit.Instant(r.spentUntil.Load()).Sub(now)
	if isFull {
		return spent < savedTime/2
	}
	return spent < savedTime
}

// spend counts an approval. Rejections are free, so that no single client can use up the budget.
func (r *Rule) spend(now limit.Instant) { postpone(&r.spentUntil, now, approvalEvery) }

// postpone spends a part of a budget, which is the Instant at which it is whole again.
func postpone(spentUntil *atomic.Int64, now limit.Instant, by limit.Span) {
	if until := spentUntil.Load(); until < int64(now) {
		spentUntil.CompareAndSwap(until, int64(now))
	}
	spentUntil.Add(int64(by))
}
