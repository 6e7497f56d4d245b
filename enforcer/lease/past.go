package lease

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// subWindows is the number of sub-windows in a sliding window, without the one that is
// sliding out.
const subWindows = 3

// pastUsage says when the used tokens of a sliding window expire, so that the window goes on
// unchanged at another node. For example, {2 s, [5, 0, 20]} means: 5 tokens expire within the
// next 2 s, none in the sub-window after that, and 20 in the one after that.
//
// Other algorithms send their set-aside tokens (see decide.Params.SetAside) in subWindowLeft.
type pastUsage struct {
	subWindowLeft limit.Span // time until the present sub-window ends, or the result of setAside
	expiring      [subWindows]limit.Amount
}

// asideFlag marks set-aside tokens in subWindowLeft. It is larger than any part of a
// sub-window. Frames carry the field in microseconds.
const (
	asideFlag   = microsecond << decide.AsideCodeBits
	microsecond = limit.Millisecond / 1000
)

// setAside returns the set-aside tokens of a counter as a value for subWindowLeft, or 0.
func setAside(p *decide.Params, s decide.State, now limit.Instant) limit.Span {
	code := p.AsideCode(s, now)
	if code == 0 {
		return 0
	}
	return asideFlag + limit.Span(code)*microsecond
}

// subWindow returns the length of a sub-window, and the time until the present one ends. If the
// window is not divisible by three, some sub-windows are a nanosecond longer.
func subWindow(p *decide.Params, now limit.Instant) (length, left limit.Span) {
	per, at := p.Per(), limit.Span(now)%p.Per()
	end := per
	for n := limit.Span(subWindows - 1); n > 0; n-- {
		if begin := (n*per + subWindows - 1) / subWindows; at < begin {
			end = begin
		}
	}
	return per / subWindows, end - at
}

// pastUsageOf returns the past usage of a counter.
func pastUsageOf(p *decide.Params, s decide.State, now limit.Instant) (past pastUsage) {
	used := p.Used(s, now)
	switch {
	case p.Algorithm() != decide.Sliding:
		return pastUsage{subWindowLeft: setAside(p, s, now)}
	case used == 0:
		return pastUsage{}
	}
	length, subWindowLeft := subWindow(p, now)
	past.subWindowLeft = subWindowLeft
	until := now.Add(subWindowLeft)
	for i := range past.expiring {
		left := p.Used(s, until)
		past.expiring[i], used = used-left, left
		until = until.Add(length)
	}
	return past
}

// state returns the state of a counter with this past and some used tokens, at the node that
// receives it.
//
// The two nodes' clocks differ, and the message takes time. If both together are below the
// tolerance, the window goes on unchanged. Otherwise tokens expire up to one sub-window late.
func (past *pastUsage) state(p *decide.Params, used limit.Amount, now limit.Instant) (s decide.State) {
	if p.Algorithm() != decide.Sliding {
		if past.subWindowLeft >= asideFlag {
			s = p.SetAside(s, now, uint64((past.subWindowLeft-asideFlag)/microsecond))
		}
		return p.Debit(s, now, used)
	}
	if past.subWindowLeft == 0 || past.subWindowLeft >= asideFlag {
		return p.Debit(s, now, used)
	}
	length, left := subWindow(p, now)
	tolerance := min(max(maxClockDifference, p.Per()/clockMargin), length/8)
	oldest := limit.Span(subWindows) // age of the first entry of expiring, in sub-windows
	switch passed := past.subWindowLeft - left; {
	case passed > tolerance:
		oldest--
	case passed <= tolerance-length: // the sub-window has ended in the meantime
		oldest++
	}
	for i, expiring := range past.expiring {
		age := oldest - limit.Span(i)
		used -= expiring
		switch {
		case age == subWindows && i == 0:
			// Part of this sub-window had expired. Debit the whole, of which the same part
			// expires.
			expiring = limit.Amount(min(math.Ceil(float64(expiring)*float64(length)/float64(past.subWindowLeft)), float64(p.Burst())))
		case age > subWindows: // all of it has expired
			continue
		}
		s = p.Debit(s, now.Add(-age*length), expiring)
	}
	return p.Debit(s, now.Add(-max(0, oldest-subWindows)*length), max(0, used))
}
