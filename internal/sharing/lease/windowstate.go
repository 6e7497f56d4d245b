package lease

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// subWindows is the number of sub-windows in a sliding window, without the one that is
// sliding out.
const subWindows = 3

// windowState says when the used tokens of a sliding window expire, so that the window goes on unchanged at another node. For
// example, {2 s, [5, 0, 20]} means: 5 tokens expire within the next 2 s, none in the sub-window after that, and 20 in the one
// after that.
//
// Other algorithms reuse subWindowLeft to send their set-aside tokens (see decide.Params.SetAside). A fixed window that has no
// such tokens, and is about to end, sends the time until its end there instead, see arrived.
type windowState struct {
	subWindowLeft limit.Span // time until the present sub-window ends, or the result of setAside
	expiring      [subWindows]limit.Amount
}

// asideFlag marks set-aside tokens in subWindowLeft. It is larger than any part of a
// sub-window. Frames carry the field in microseconds.
const (
	asideFlag   = microsecond << decide.AsideCodeBits
	microsecond = limit.Millisecond / 1000
)

// setAside encodes the used tokens that no longer fit a counter since its limit was lowered, but count again if it is raised.
// It returns 0 if there are none. The result is not a duration: frames have no field for these tokens, so they travel in
// windowState.subWindowLeft.
func setAside(p *decide.Params, s decide.State, now limit.Instant) limit.Span {
	code := p.AsideCode(s, now)
	if code == 0 {
		return 0
	}
	return asideFlag + limit.Span(code)*microsecond
}

// edge returns the margin around the boundary of two fixed windows within which a ledger may be sent in one window and
// arrive in the next. The receiver must then not count the old window's usage in the new one.
func edge(p *decide.Params) limit.Span { return min(p.Per()/4, Term) }

// endsIn returns the time left in a fixed window, if the window may end while a ledger is on its way to another node.
// Otherwise it returns 0.
func endsIn(p *decide.Params, now limit.Instant) limit.Span {
	if end := p.WindowEnd(now); end <= now.Add(edge(p)) {
		return max(end.Sub(now), microsecond)
	}
	return 0
}

// arrived corrects a received ledger whose fixed window ended while it was in transit. Its usage and leases belong to the old
// window, so only an overdraft carries over. Any other summary is returned unchanged.
func (s summary) arrived(p *decide.Params, now limit.Instant) summary {
	start := p.WindowStart(now)
	if left := s.past.subWindowLeft; !p.IsFixed() || left == 0 || left > edge(p) || now.Sub(start) > edge(p) {
		return s
	}
	return summary{used: p.Used(p.Debit(decide.State{}, start.Add(-1), s.used.Add(s.leased)), now)}
}

// subWindow returns the length of a sub-window, and the time until the present one ends. If the
// window is not divisible by three, some sub-windows are a nanosecond longer.
func subWindow(p *decide.Params, now limit.Instant) (length, left limit.Span) {
	per := p.Per()
	at := limit.Span(now) % p.Per()
	end := per
	for n := limit.Span(subWindows - 1); n > 0; n-- {
		if begin := (n*per + subWindows - 1) / subWindows; at < begin {
			end = begin
		}
	}
	return per / subWindows, end - at
}

// pastUsageOf returns what another node needs, besides the number of used tokens, to rebuild the state s. For a sliding
// window that is when the tokens expire. For other algorithms it is the set-aside tokens, or the imminent end of the window.
func pastUsageOf(p *decide.Params, s decide.State, now limit.Instant) (past windowState) {
	used := p.Used(s, now)
	switch {
	case p.Algorithm() != decide.Sliding:
		return windowState{subWindowLeft: cmp.Or(setAside(p, s, now), endsIn(p, now))}
	case used == 0:
		return windowState{}
	}
	_, past.subWindowLeft = subWindow(p, now)
	until := now
	for i := range past.expiring {
		_, toEnd := subWindow(p, until) // a nanosecond before that end, one more token would count
		until = until.Add(toEnd)
		left := p.Used(s, until)
		past.expiring[i] = used - left
		used = left
	}
	return past
}

// state rebuilds a counter's state from a received ledger: used is the number of used tokens, and past says when they
// expire.
//
// The two nodes' clocks differ, and the message takes time. If both together are below the
// tolerance, the window goes on unchanged. Otherwise tokens expire up to one sub-window late.
func (past *windowState) state(p *decide.Params, used limit.Amount, now limit.Instant) (s decide.State) {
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
	tolerance := min(max(maxClockDifference, p.Per()/clockMargin), p.Per()/clockFraction)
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
			// Part of this sub-window had already expired at the sender, so expiring is only the remainder. Scale it back up to
			// the whole sub-window and debit that, because the same part then expires here. If less of the sub-window has
			// expired by this node's clock, that must not add tokens, hence the max. The sender has already rounded up.
			rest := max(past.subWindowLeft, left)
			expiring = limit.Amount(min(float64(expiring)*float64(length+1)/float64(rest), float64(p.Burst())))
		case age > subWindows: // all of it has expired
			continue
		}
		s = p.Debit(s, lastInstant(p, now.Add(-age*length)), expiring)
	}
	return p.Debit(s, lastInstant(p, now.Add(-max(0, oldest-subWindows)*length)), max(0, used))
}

// lastInstant returns the last instant of the sub-window that contains at. A ledger does not say when in a sub-window its tokens
// were used. With an earlier time, a small window could return them too soon.
func lastInstant(p *decide.Params, at limit.Instant) limit.Instant { return p.StepEnd(at) - 1 }
