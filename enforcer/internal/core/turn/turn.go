// Package turn lets a request wait its turn at the limits with the field wait. It first waits until its token buckets admit it,
// and then for the slot of one limit. It holds nothing meanwhile, so no two requests can block each other.
package turn

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Lines lets the requests of a node wait. It is safe for concurrent use.
type Lines struct {
	Table       *waiting.Table
	Backends    *backend.Set
	Store       *account.Store
	RequestTick func()
}

// Leave ends the wait of a request that will not be decided again.
func (l *Lines) Leave(now limit.Instant, t *waiting.Turn, end waiting.End) {
	l.Table.EndSlot(now, t, end)
	l.Table.EndTokens(now, t, end)
}

// hasQueue reports whether a match has a counter with a queue.
func hasQueue(s *backend.Scratch, m *match.Charge, r *decision.Result) bool {
	return m.Meter != match.OwnMeter && r.Kind < ruleset.Backends && s.MeterOf(m).Waits
}

// waitsFor reports whether a request may wait at the limit of a match.
func waitsFor(s *backend.Scratch, m *match.Charge, r *decision.Result) bool {
	if r.Kind == ruleset.InFlight {
		return hasQueue(s, m, r) && s.Hold != hold.ID{} // only a request that takes a slot can wait for one
	}
	return hasQueue(s, m, r) && m.Cost > 0
}

// waitsForTokens is waitsFor for a token bucket.
func waitsForTokens(s *backend.Scratch, i int) bool {
	return s.Results[i].Kind != ruleset.InFlight && waitsFor(s, &s.Matched[i], &s.Results[i])
}

// LineUp finds the place of a request. The outcome is denied if waiting cannot help it.
func (l *Lines) LineUp(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	tokens, slot := false, false
	for i, r := range s.Counters {
		tokens = tokens || waitsForTokens(s, i)
		slot = slot || r.Kind == ruleset.InFlight && waitsFor(s, &s.Matched[i], r) && s.Turn.SlotLimit == 0
	}
	if !tokens && !slot {
		return backend.Admitted
	}
	next := l.checkRates(now, s, w)
	for i := range s.Counters {
		if next == backend.Admitted && waitsForTokens(s, i) {
			next = l.awaitTokens(now, s, i, w)
		}
	}
	if s.MayWaitAgain = tokens && next == backend.Admitted; slot && next == backend.Admitted {
		next = l.chooseSlot(now, s, w)
	}
	return next
}

// checkRates writes the results of all limits that count tokens, without charging them. The outcome is denied if one without
// a queue denies, or one that cannot be checked. Otherwise an outage would fill the line of a client within its rate.
func (l *Lines) checkRates(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	if l.Backends.ProbeRates(now, s, w) {
		return backend.Pending
	}
	for i, r := range s.Counters {
		if m := &s.Matched[i]; r.Kind.CountsTokens() && !r.Admits && !m.Quota.Shadow && (r.Unavailable || !waitsFor(s, m, r)) {
			return backend.Denied
		}
	}
	return backend.Admitted
}

// awaitTokens puts a request into the line of a bucket that denies it, or has a line. It needs the result of the match. If
// the request cannot wait there, it must not take the tokens that others are waiting for.
func (l *Lines) awaitTokens(now limit.Instant, s *backend.Scratch, i int, w lease.Waiter) backend.Outcome {
	m, r := &s.Matched[i], &s.Results[i]
	meter := s.MeterOf(m)
	b := waiting.Bucket{Limit: meter.Limit, Counter: m.Key, Admits: r.Admits, Retry: r.Reading.RetryAfter}
	b.Refill = 1 + limit.Span(min(float64(meter.Params.Per())*float64(m.Cost)/float64(meter.Params.Requests()), float64(limit.Hour)))
	switch waits, refused := l.Table.AwaitTokens(now, s.Turn, &b, w); {
	case waits:
		l.RequestTick()
		l.returnSlots(now, s)
		return backend.Pending
	case refused && r.Admits:
		s.Refused, s.RefusedFor = i, b.Refill
		return backend.Denied
	case refused:
		return backend.Denied
	}
	return backend.Admitted
}

// returnSlots gives up the slots that earlier attempts of a request may have got, and its place in their queue.
func (l *Lines) returnSlots(now limit.Instant, s *backend.Scratch) {
	if s.Waited {
		l.Backends.ReturnSlots(now, s)
	}
	l.Table.EndSlot(now, s.Turn, waiting.Served)
	s.Turn.SlotLimit, s.SlotsReturned = 0, true
}

// WaitsAgain reports whether a denied request goes back to waiting, because another one has taken its tokens after checkRates.
// It does not if the decision has charged a limit in spite of the denial, because the next one would do so again.
func (l *Lines) WaitsAgain(now limit.Instant, s *backend.Scratch, w lease.Waiter) bool {
	if !s.MayWaitAgain {
		return false
	}
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if m.Quota.Shadow || l.chargesAlways(r) || !r.Admits && (r.Unavailable || !waitsForTokens(s, i)) {
			return false
		}
	}
	for i, r := range s.Counters {
		if !r.Admits {
			s.Waited = false // the denial has returned the slots
			return l.awaitTokens(now, s, i, w) == backend.Pending
		}
	}
	return false
}

// chooseSlot selects the limit at which a request waits for a slot. If several limits have slots, it asks their owners first.
// The request does not wait if one without a queue is full. Otherwise it prefers a full limit, and then a shared capacity.
func (l *Lines) chooseSlot(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	limits := 0
	for _, r := range s.Counters {
		if r.Kind == ruleset.InFlight {
			limits++
		}
	}
	if limits > 1 && l.Backends.ProbeSlots(now, s, w) {
		return backend.Pending
	}
	chosen, best := uint64(0), -1
	for i, r := range s.Counters {
		if r.Kind != ruleset.InFlight {
			continue
		}
		meter, full, rank := s.MeterOf(&s.Matched[i]), limits > 1 && !r.Admits, 0
		if full {
			rank += 2
		}
		if meter.Fair != nil {
			rank++
		}
		switch {
		case !meter.Waits && full && !s.Matched[i].Quota.Shadow:
			return backend.Denied
		case meter.Waits && rank > best:
			chosen, best = meter.Limit, rank
		}
	}
	l.Table.AwaitSlot(now, s.Turn, chosen)
	return backend.Admitted
}

// End counts how the wait of a decided request has ended, or that it could not wait.
func (l *Lines) End(now limit.Instant, s *backend.Scratch) {
	end := waiting.Served
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if r.Admits || r.Unavailable && s.Turn == nil || !hasQueue(s, m, r) {
			continue
		}
		if s.Turn == nil || !waitsFor(s, m, r) {
			l.Table.NoteCouldNotWait(s.MeterOf(m).Limit)
		} else if r.Kind != ruleset.InFlight {
			end = waiting.TimedOut
		}
	}
	if s.Turn != nil {
		l.Leave(now, s.Turn, end)
	}
}

func (l *Lines) chargesAlways(r *decision.Result) bool {
	if !r.Kind.CountsTokens() {
		return false
	}
	params, _ := l.Store.Rule(r.Ref)
	return params.ChargesAlways()
}
