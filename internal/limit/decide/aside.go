package decide

import (
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// When a limit is lowered, a client may have used more than the new burst. The excess tokens are
// set aside: they do not count until the burst is raised again, so the lower limit begins without
// an overdraft. They expire when the old limit would have refilled all of them.
//
// Buckets, fixed windows and calendar windows keep them in the third word of their state: the
// tokens in the lowest 30 bits, and the time of expiry in the others. Fixed and calendar windows have
// 20 more bits of the tokens in the first word, enough for MaxFixedRequests. A sliding window needs no
// such word: its counts may exceed the quota until they leave the window.
const (
	asideBits    = 30 // enough for MaxRequests
	maxAside     = 1<<asideBits - 1
	expiryUnit   = limit.Second / 4
	latestExpiry = 1<<(64-asideBits) - 1 // this many units after 1970 is the year 2106
)

// withAside returns s with other tokens set aside.
func (p *Params) withAside(s State, tokens uint64, expiry limit.Instant) State {
	if p.IsFixed() {
		tokens = min(tokens, 1<<(asideBits+64-windowBits)-1)
		s.first = tokens>>asideBits<<windowBits | s.first&windowMask
	} else {
		tokens = min(tokens, maxAside)
	}
	s.third = 0
	if tokens > 0 {
		unit := ceilDiv(uint64(max(1, expiry)), uint64(expiryUnit))
		s.third = min(unit, latestExpiry)<<asideBits | tokens&maxAside
	}
	return s
}

// asideExpiry returns when the tokens that are set aside expire, or 0 without such tokens.
func asideExpiry(word uint64) limit.Instant {
	return limit.Instant(word>>asideBits) * limit.Instant(expiryUnit)
}

// asideAt returns the tokens that are set aside at now.
func (p *Params) asideAt(s State, now limit.Instant) uint64 {
	switch {
	case p.Slides() || now >= asideExpiry(s.third):
		return 0
	case p.IsFixed():
		return s.first>>windowBits<<asideBits | s.third&maxAside
	}
	return s.third & maxAside
}

// refundAside applies the rest of a refund of n tokens, after the tokens in use, to those that
// are set aside.
func (p *Params) refundAside(s State, now limit.Instant, n uint64) State {
	aside := p.asideAt(s, now)
	if aside == 0 {
		return s
	}
	if used := uint64(p.Used(s, now)); n > used {
		return p.withAside(s, aside-min(aside, n-used), asideExpiry(s.third))
	}
	return s
}

// Aside returns the tokens that are set aside, because a lower limit came into force after the
// client had used them. Used does not include them.
func (p *Params) Aside(s State, now limit.Instant) limit.Amount {
	return limit.Amount(p.asideAt(s, now))
}

const (
	// AsideCodeBits is the size of the number that AsideCode returns.
	AsideCodeBits = asideBits + exponentBits + mantissaBits

	exponentBits, mantissaBits = 5, 15
)

// AsideCode returns the tokens that are set aside as a number for other nodes. The lowest 30 bits
// are the tokens, and the others the time until they expire. This time is a mantissa of 15 bits
// and an exponent, in quarters of a second and rounded up. The code is 0 if no tokens are set
// aside. It has no room for more tokens than a bucket can have.
func (p *Params) AsideCode(s State, now limit.Instant) uint64 {
	tokens := min(p.asideAt(s, now), maxAside)
	if tokens == 0 {
		return 0
	}
	units := ceilDiv(uint64(asideExpiry(s.third).Sub(now)), uint64(expiryUnit))
	exponent := max(0, bits.Len64(units)-mantissaBits)
	mantissa := (units + 1<<exponent - 1) >> exponent
	if mantissa == 1<<mantissaBits {
		exponent++
		mantissa = mantissa / 2
	}
	return (uint64(exponent)<<mantissaBits|mantissa)<<asideBits | tokens
}

// SetAside returns s with the tokens of an AsideCode set aside.
func (p *Params) SetAside(s State, now limit.Instant, code uint64) State {
	if p.Slides() {
		return s
	}
	exponent := code >> (asideBits + mantissaBits) & (1<<exponentBits - 1)
	units := code >> asideBits & (1<<mantissaBits - 1) << exponent
	return p.withAside(s, code&maxAside, now.Add(limit.Span(min(units, latestExpiry))*expiryUnit))
}

// Rescale converts a state to other parameters. A client that has used x tokens has still used x
// tokens. If the new burst is lower, the excess is set aside. So a change neither grants a new
// quota nor causes an overdraft. With ChargeAlways, it does not end an overdraft either.
//
// Tokens keep their times of use in a sliding or strict window, unless the period gets shorter. If the algorithm changes for a
// period of less than a day, a steady client may count as having used fewer tokens: a fixed window omits those from before its
// start, and a bucket with a lower burst sets more of them aside.
func Rescale(s State, now limit.Instant, from, to *Params) State {
	if *from == *to || from.Slides() && from.algorithm == to.algorithm && from.per == to.per {
		return s
	}
	if to.Slides() {
		return carryToSliding(s, now, from, to)
	}
	used := uint64(from.Used(s, now))
	total := used + from.asideAt(s, now)
	uncounted := spared(s, now, from, to)
	if uncounted > 0 && to.IsFixed() { // they belong to the previous window, so a raise must not bring them back
		return to.add(State{}, now, used-uncounted)
	}
	overdraft := uint64(0)
	if to.ChargesAlways() {
		overdraft = used - min(used, from.burst)
	}
	counted := min(total-overdraft-uncounted, to.burst) + overdraft
	next := to.add(State{}, now, counted)
	if from.algorithm == Bucket && to.algorithm == Bucket && counted > 0 {
		next = to.advance(next, from, from.roundedUp(s, now, used))
	}
	if to.algorithm == Bucket && used == from.burst && isAlgorithmChange(from, to) {
		next = to.nextTokenWithin(next, now, from.retryAfter(s, now, 1))
	}
	sameWindows := to.algorithm == Fixed && from.algorithm == Fixed && to.per == from.per
	sameCalendar := to.calendar != 0 && to.calendar == from.calendar // the period goes on until the new start day
	if sameWindows || sameCalendar {
		return to.withAside(next, total-counted, to.WindowEnd(now)) // with an overdraft, IdleAt is in a later period
	}
	return to.withAside(next, total-counted, from.IdleAt(s))
}

// Excuse sets some of the used tokens aside. They count again only if the limit is raised before the window has ended, or
// before the bucket is full. The algorithm must not be a sliding window.
func (p *Params) Excuse(s State, now limit.Instant, tokens limit.Amount) State {
	aside := p.asideAt(s, now) + uint64(tokens)
	s = p.Move(s, now, -tokens)
	if p.IsFixed() {
		return p.withAside(s, aside, p.WindowEnd(now))
	}
	return p.withAside(s, aside, p.IdleAt(s))
}

// roundedUp returns by how much usedBucket rounded up, in tokens divided by per.
func (p *Params) roundedUp(s State, now limit.Instant, used uint64) uint64 {
	missing := p.minus(fullAt(s), span{ns: nanoseconds(now)})
	return min(used*p.per-(missing.ns*p.requests+missing.part), p.per-1) // only the products overflow
}

// advance refunds a part of a token, in tokens divided by the per of from. Without it, frequent
// changes would lose the refill between them to rounding.
func (p *Params) advance(s State, from *Params, part uint64) State {
	hi, lo := bits.Mul64(part, p.per)
	ns, _ := bits.Div64(hi, lo, from.per) // part is below from.per, so the quotient fits
	return bucketState(p.minus(fullAt(s), span{ns: ns / p.requests}), 0)
}
