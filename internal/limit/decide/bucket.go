package decide

import (
	"math"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The state of a bucket is the time when it will be full: the first word in nanoseconds since the
// epoch, and the second in fractions 1/requests of a nanosecond. The refill of one token takes
// per/requests nanoseconds, which this represents exactly. The level is:
//
//	level(now) = burst - (full - now) * requests / per

// span is a length of time: ns + part/requests nanoseconds, with part < requests.
type span struct{ ns, part uint64 }

// latest is the latest time when a bucket can be full. It limits the overdraft, so that no sum of
// an instant and a span overflows.
const latest = math.MaxInt64 - uint64(MaxFill) - 1

// spanOf returns the time for the refill of n tokens, or the highest span if that is shorter.
func (p *Params) spanOf(n uint64) span {
	hi, lo := bits.Mul64(n, p.per)
	if hi >= p.requests {
		return span{ns: latest}
	}
	ns, part := bits.Div64(hi, lo, p.requests)
	if ns > latest {
		return span{ns: latest}
	}
	return span{ns, part}
}

// plus returns t+d.
func (p *Params) plus(t, d span) span {
	ns := t.ns + d.ns
	part := t.part + d.part
	if part >= p.requests {
		ns++
		part -= p.requests
	}
	return span{ns, part}
}

// minus returns t-d, or zero if d is longer.
func (p *Params) minus(t, d span) span {
	if t.before(d) {
		return span{}
	}
	ns := t.ns - d.ns
	part := t.part - d.part
	if t.part < d.part {
		ns--
		part += p.requests
	}
	return span{ns, part}
}

func (t span) before(u span) bool { return t.ns < u.ns || t.ns == u.ns && t.part < u.part }

// ceil returns t in nanoseconds, rounded up.
func (t span) ceil() uint64 {
	if t.part > 0 {
		return t.ns + 1
	}
	return t.ns
}

func fullAt(s State) span { return span{s.first, s.second} }

func bucketState(full span, aside uint64) State {
	return State{first: full.ns, second: full.part, third: aside}
}

// startOf returns the later of now and the time when the bucket is full.
func startOf(s State, now limit.Instant) span {
	full := fullAt(s)
	if n := nanoseconds(now); full.ns < n {
		return span{ns: n}
	}
	return full
}

// nanoseconds returns an instant as an unsigned number. Times before the epoch are 0.
func nanoseconds(now limit.Instant) uint64 { return min(uint64(max(0, now)), latest) }

func (p *Params) takeBucket(s State, now limit.Instant, cost uint64) (State, bool) {
	d := p.token
	if cost != 1 {
		d = p.spanOf(cost)
	}
	full := p.plus(startOf(s, now), d)
	if p.plus(span{ns: nanoseconds(now)}, p.fill).before(full) {
		return s, false
	}
	return bucketState(full, s.third), true
}

func (p *Params) addBucket(s State, now limit.Instant, n uint64) State {
	full := p.plus(startOf(s, now), p.spanOf(n))
	if full.ns > latest {
		full = span{ns: latest}
	}
	return bucketState(full, s.third)
}

func (p *Params) addPartBucket(s State, now limit.Instant, part float64) State {
	worth := span{ns: uint64(min(max(part, 0), 1) * float64(p.per) / float64(p.requests))}
	full := p.plus(startOf(s, now), worth)
	if full.ns > latest {
		full = span{ns: latest}
	}
	return bucketState(full, s.third)
}

func (p *Params) refundBucket(s State, now limit.Instant, n uint64) State {
	full := p.minus(startOf(s, now), p.spanOf(n))
	if full.ns < nanoseconds(now) {
		return State{third: s.third}
	}
	return bucketState(full, s.third)
}

func (p *Params) usedBucket(s State, now limit.Instant) uint64 {
	missing := p.minus(fullAt(s), span{ns: nanoseconds(now)})
	hi, lo := bits.Mul64(missing.ns, p.requests)
	lo, carry := bits.Add64(lo, missing.part, 0)
	hi += carry
	if hi >= p.per {
		return math.MaxInt64
	}
	used, rest := bits.Div64(hi, lo, p.per)
	if rest > 0 {
		used++
	}
	return used
}

// missing returns the tokens that have been used and not refilled, as a fraction.
func (p *Params) missing(s State, now limit.Instant) float64 {
	t := p.minus(fullAt(s), span{ns: nanoseconds(now)})
	return (float64(t.ns)*float64(p.requests) + float64(t.part)) / float64(p.per)
}

// describeBucket is Describe for a bucket, optimized.
func (p *Params) describeBucket(s State, now limit.Instant) Reading {
	left := limit.Amount(p.burst) - limit.Amount(min(p.usedBucket(s, now), p.burst))
	full := fullAt(s).ceil()
	n := nanoseconds(now)
	return Reading{Remaining: left, ResetAfter: limit.Span(full - min(full, n))}
}

func (p *Params) retryBucket(s State, now limit.Instant, cost uint64) limit.Span {
	full := p.plus(startOf(s, now), p.spanOf(cost))
	wait := p.minus(full, p.plus(span{ns: nanoseconds(now)}, p.fill))
	return limit.Span(min(wait.ceil(), math.MaxInt64))
}

func idleBucket(s State) limit.Instant { return limit.Instant(fullAt(s).ceil()) }
