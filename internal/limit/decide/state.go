package decide

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// State is the state of one counter. The meaning of the words depends on the algorithm. The zero
// value is a counter without usage, for every algorithm. Use a State only with the Params that
// created it.
//
// The words are fields, because Go does not pass arrays in registers.
type State struct{ first, second, third uint64 }

// Reading is the state of a counter in the form for clients.
type Reading struct {
	// Remaining is the highest cost that would be admitted now. It is never negative.
	Remaining limit.Amount
	// ResetAfter is the time until the counter is full.
	ResetAfter limit.Span
	// RetryAfter is the time until a denied cost would be admitted, see Params.RetryAfter. After
	// an admitted cost it is the time until the next token if none is left, and otherwise 0.
	RetryAfter limit.Span
}

// Take takes cost tokens if the counter has as many, and returns true. Otherwise it returns s
// unchanged, and false. A cost of 0 takes nothing, and returns whether a cost of 1 would be
// admitted. A negative cost is a refund. It never exceeds the used tokens. If the clock steps
// back, the counter does not refill.
//
// With ChargeAlways, Take charges the cost in any case, and returns whether a token was left.
func (p *Params) Take(s State, now limit.Instant, cost limit.Amount) (State, bool) {
	switch {
	case cost < 0:
		return p.refund(s, now, magnitude(cost)), true
	case cost == 0:
		return s, p.fits(s, now, 1)
	case uint64(cost) > p.highest:
		if p.ChargesAlways() {
			return p.add(s, now, uint64(cost)), p.fits(s, now, 1)
		}
		return s, false
	}
	if p.algorithm == Bucket {
		return p.takeBucket(s, now, uint64(cost))
	}
	if !p.fits(s, now, uint64(cost)) {
		return s, false
	}
	return p.add(s, now, uint64(cost)), true
}

// Debit takes n tokens even if the counter has fewer, because other nodes have admitted them. The
// overdraft is repaid before the counter admits again: in a bucket by refill, in a fixed window
// by the quota of the following windows, and in a sliding window when the excess leaves it. If n
// <= 0, Debit changes nothing.
func (p *Params) Debit(s State, now limit.Instant, n limit.Amount) State {
	if n <= 0 {
		return s
	}
	return p.add(s, now, uint64(n))
}

// DebitAll is Debit for all tokens that still count in another state. A sliding window keeps the
// times at which they were used.
func (p *Params) DebitAll(s State, now limit.Instant, other State) State {
	if p.algorithm == Sliding {
		return p.mergeSliding(s, now, other)
	}
	return p.Debit(s, now, p.Used(other, now))
}

// Newest returns a state with only the n tokens of s that were used last.
func (p *Params) Newest(s State, now limit.Instant, n limit.Amount) State {
	if p.algorithm == Sliding {
		return p.newestSliding(s, now, uint64(max(0, n)))
	}
	return p.Debit(State{}, now, min(n, p.Used(s, now)))
}

// Move is Debit for a positive cost, and a refund for a negative one.
func (p *Params) Move(s State, now limit.Instant, cost limit.Amount) State {
	if cost < 0 {
		return p.refund(s, now, magnitude(cost))
	}
	return p.Debit(s, now, cost)
}

// MovePart takes a part of a token, from 0 to 1, rounded to nanoseconds of refill. A window counts
// whole tokens, so there it takes one from a part of 1/2.
func (p *Params) MovePart(s State, now limit.Instant, part float64) State {
	switch {
	case part == 0:
		return s
	case p.algorithm == Bucket:
		return p.addPartBucket(s, now, part)
	case part >= 0.5:
		return p.Debit(s, now, 1)
	}
	return s
}

// Used returns the tokens that are used and not refilled at now, rounded up. It is 0 in the
// initial state, and more than the burst with an overdraft.
func (p *Params) Used(s State, now limit.Instant) limit.Amount {
	var used uint64
	switch p.algorithm {
	case Bucket:
		used = p.usedBucket(s, now)
	case Sliding:
		used = p.usedSliding(s, now)
	case Strict:
		used = p.usedStrict(s, now)
	default:
		_, used = p.window(s, now)
	}
	return limit.Amount(min(used, math.MaxInt64))
}

// Refundable returns how many of n tokens that were taken at since still count at now. A larger refund would
// erase later usage.
//
// A bucket does not know which tokens it has refilled. Refundable assumes the oldest ones, and that the n tokens
// were the last of a whole burst or period. So a busy client gets all of a small estimate back.
func (p *Params) Refundable(n limit.Amount, since, now limit.Instant) limit.Amount {
	taken := n
	if p.algorithm == Bucket {
		taken = max(n, p.Burst(), p.Requests())
	}
	return min(n, p.Used(p.Debit(State{}, since, taken), now))
}

// Level returns the tokens left at now, including fractions. It is the burst in the initial
// state, and negative with an overdraft. It is approximate: only Take decides exactly.
func (p *Params) Level(s State, now limit.Instant) float64 {
	if p.algorithm == Bucket {
		return float64(p.burst) - p.missing(s, now)
	}
	return float64(p.burst) - float64(p.Used(s, now))
}

// Describe returns the reading of s at now. RetryAfter is 0.
func (p *Params) Describe(s State, now limit.Instant) Reading {
	if p.algorithm == Bucket {
		return p.describeBucket(s, now)
	}
	return Reading{
		Remaining:  max(0, p.Burst()-p.Used(s, now)),
		ResetAfter: max(0, p.fullAgainAt(s).Sub(now)),
	}
}

// RetryAfter returns the time until cost would be admitted if no other tokens are used. It is 0
// if cost would be admitted now, and limit.Forever if cost exceeds the burst. The result for a
// cost of 0 is that for a cost of 1. With ChargeAlways, it is that for each cost.
func (p *Params) RetryAfter(s State, now limit.Instant, cost limit.Amount) limit.Span {
	switch {
	case cost < 0:
		return 0
	case p.ChargesAlways():
		cost = 1
	case cost > p.Burst():
		return limit.Forever
	}
	return p.retryAfter(s, now, max(1, uint64(cost)))
}

// IdleAt returns when s equals the initial state, so that the counter can be removed.
func (p *Params) IdleAt(s State) limit.Instant {
	if p.Slides() {
		return p.fullAgainAt(s)
	}
	return max(p.fullAgainAt(s), asideExpiry(s.third))
}

// fullAgainAt returns when the counter is full, without regard to tokens set aside.
func (p *Params) fullAgainAt(s State) limit.Instant {
	switch p.algorithm {
	case Bucket:
		return idleBucket(s)
	case Sliding:
		return p.idleSliding(s)
	case Strict:
		return p.idleStrict(s)
	default:
		return p.idleWindow(s)
	}
}

// fits reports whether the counter has cost tokens. Cost is 1 to the burst.
func (p *Params) fits(s State, now limit.Instant, cost uint64) bool {
	if p.algorithm == Bucket {
		_, ok := p.takeBucket(s, now, cost)
		return ok
	}
	return uint64(p.Used(s, now))+cost <= p.burst
}

// add takes n tokens unconditionally.
func (p *Params) add(s State, now limit.Instant, n uint64) State {
	switch p.algorithm {
	case Bucket:
		return p.addBucket(s, now, n)
	case Sliding:
		return p.addSliding(s, now, n)
	case Strict:
		return p.addStrict(s, now, n)
	default:
		return p.addWindow(s, now, n)
	}
}

func (p *Params) refund(s State, now limit.Instant, n uint64) State {
	if s.third != 0 {
		s = p.refundAside(s, now, n)
	}
	switch p.algorithm {
	case Bucket:
		return p.refundBucket(s, now, n)
	case Sliding:
		return p.refundSliding(s, now, n)
	case Strict:
		return p.refundStrict(s, now, n)
	default:
		return p.refundWindow(s, now, n)
	}
}

func (p *Params) retryAfter(s State, now limit.Instant, cost uint64) limit.Span {
	switch p.algorithm {
	case Bucket:
		return p.retryBucket(s, now, cost)
	case Sliding:
		return p.retrySliding(s, now, cost)
	case Strict:
		return p.retryStrict(s, now, cost)
	default:
		return p.retryWindow(s, now, cost)
	}
}

// magnitude returns -a for a negative a.
func magnitude(a limit.Amount) uint64 { return -uint64(a) }
