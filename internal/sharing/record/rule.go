package record

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Covers reports whether a limit needs records. It does if it takes over a minute to refill, or has charge: Always. So does a
// limit with a strict window, a very large quota, or its own start day or time zone, which only records support.
func Covers(p *decide.Params) bool {
	return p.Period() > limit.Minute || p.ChargesAlways() || isExtended(p)
}

// isExtended reports whether a rate needs the longer encoding of a rule: it has a strict window, a very large quota, or its own
// start day or time zone. Only records can count such a rate.
func isExtended(p *decide.Params) bool {
	return p.Algorithm() == decide.Strict || p.Requests() > decide.MaxRequests || hasOwnStart(p)
}

// hasOwnStart reports whether the periods of a calendar window differ from the default ones.
func hasOwnStart(p *decide.Params) bool { return p.StartDay() != 1 || p.Zone() != nil }

// Rule is the limit under which tokens were used. Each entry has its own, so a record can be read without the
// policies, and after they have changed. A Rule is immutable. Make one with NewRule.
type Rule struct {
	Limit   uint64
	Variant uint16 // only a hint: the position of an override may change; see also BillVariant
	Params  decide.Params
	Exact   bool

	// PerClient marks the rules of a rate with rate.from, see perclient.go. Rules from entries never have it.
	PerClient bool

	// HasCost marks the rule of a ban whose limit has the field cost, see BansAtLastToken. Rules from entries never have it.
	HasCost bool

	unknown bool   // to this release, see unknown.go
	code    string // in a frame; equal rules have equal codes

	bills atomic.Pointer[Rule] // see ForBills; few rules need one
}

// NewRule returns the Rule for one variant of limit id, with the rate p. exact says whether the limit has sharing Exact.
func NewRule(id uint64, variant uint16, p decide.Params, exact bool) *Rule {
	r := &Rule{Limit: id, Variant: variant, Params: p, Exact: exact}
	var room [64]byte // with rate.from, a request may need a new Rule
	r.code = string(appendRule(room[:0], r))
	return r
}

func (r *Rule) equal(o *Rule) bool {
	if r == o {
		return true
	}
	return o != nil && r.code == o.code
}

// maxCount returns the most tokens that one entry may have charged or refunded. The bound is part of the format, and is
// higher for extended rules.
func (r *Rule) maxCount() limit.Amount {
	if isExtended(&r.Params) {
		return maxExtendedTokens
	}
	return maxTokens
}

// leftOf returns the tokens that are left in a state. The result is negative for an overdraft.
func (r *Rule) leftOf(s decide.State, now limit.Instant) limit.Amount {
	return r.Params.Burst().Sub(r.Params.Used(s, now))
}

// maxEstimate returns the highest estimate of a hold. A larger one is never admitted.
func (r *Rule) maxEstimate() limit.Amount { return max(decide.MaxRequests, r.Params.Burst()) }

// sliceLength returns the longest time that one cell covers.
func (r *Rule) sliceLength() limit.Span {
	if r.Params.Algorithm() == decide.Bucket {
		return min(max(r.Params.Period()/slicesPerBucket, limit.Millisecond), maxSlice)
	}
	return min(r.Params.Period(), maxSlice)
}

// sliceEnd returns the end of the slice that contains an instant.
func (r *Rule) sliceEnd(at limit.Instant) limit.Instant {
	length := maxSlice
	switch p := &r.Params; {
	case r.OnlyBills():
		_, end := r.billingPeriod(at)
		return min(end, nextMultiple(at, maxSlice))
	case p.Algorithm() == decide.Bucket:
		length = r.sliceLength()
	case p.Algorithm() == decide.Strict && p.Per() < minSteppedPer:
		return nextMultiple(at, limit.Millisecond)
	}
	return min(r.Params.StepEnd(at), at.Add(length-limit.Span(at)%length))
}

// keptFor returns how long entries stay after their slice or their holds have ended.
func (r *Rule) keptFor() limit.Span {
	return min(max(keptPeriods*r.Params.Period(), minKept), maxKept)
}

// refilledAt returns when a whole burst that was used at an instant no longer counts.
func (r *Rule) refilledAt(at limit.Instant) limit.Instant { return r.refillOf(at, r.Params.Burst()) }

// refillOf returns when a full counter would be full again, if the tokens were charged to it at the given time.
func (r *Rule) refillOf(at limit.Instant, tokens limit.Amount) limit.Instant {
	return r.Params.IdleAt(r.Params.Debit(decide.State{}, at, tokens))
}

// mostUsed returns the cap on a counter's used tokens, which bounds the overdraft that a client must repay. A Gossip client
// repays up to one burst. An Exact client repays nothing, because onUnreachable has allowed any excess. Sliding windows and
// limits with charge: Always have no cap.
func (r *Rule) mostUsed() limit.Amount {
	switch {
	case r.Params.ChargesAlways(), r.Params.Slides():
		return limit.MaxAmount
	case r.Exact:
		return r.Params.Burst()
	}
	return 2 * r.Params.Burst()
}
