package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// This file lets a request wait its turn at the limits with the field wait. It first waits until its token buckets admit it,
// and then for the slot of one limit. It holds nothing meanwhile, so no two requests can block each other.

// EndTurn ends the wait of a request that will not be decided again.
func (e *Engine) EndTurn(now limit.Instant, t *waiting.Turn, end waiting.End) {
	e.turns.EndSlot(now, t, end)
	e.turns.EndTokens(now, t, end)
}

// SlotClients describes the busiest clients of a limit on requests in flight, as far as this node owns their slots.
func (e *Engine) SlotClients(now limit.Instant, limitID uint64, most int) []waiting.Client {
	e.mu.Lock()
	all := e.holds.Clients(now, limitID)
	e.mu.Unlock()
	slices.SortFunc(all, func(a, b waiting.Client) int {
		return cmp.Or(cmp.Compare(b.InUse+b.Waiting, a.InUse+a.Waiting), cmp.Compare(a.Key.Hi, b.Key.Hi))
	})
	return all[:min(most, len(all))]
}

// hasQueue reports whether a match has a counter with a queue.
func (s *scratch) hasQueue(m *match.Charge, r *decision.Result) bool {
	return m.Meter != match.OwnMeter && r.Kind < ruleset.Backends && s.MeterOf(m).Waits
}

// waitsFor reports whether a request may wait at the limit of a match.
func (s *scratch) waitsFor(m *match.Charge, r *decision.Result) bool {
	if r.Kind == ruleset.InFlight {
		return s.hasQueue(m, r) && s.Hold != hold.ID{} // only a request that takes a slot can wait for one
	}
	return s.hasQueue(m, r) && m.Cost > 0
}

// waitsForTokens is waitsFor for a token bucket.
func (s *scratch) waitsForTokens(i int) bool {
	return s.Results[i].Kind != ruleset.InFlight && s.waitsFor(&s.Matched[i], &s.Results[i])
}

// gatherInTurn is gather for a request that may have to wait. If waits is true, it cannot be decided yet. Otherwise
// it may still wait for a slot, in the backend.
func (e *Engine) gatherInTurn(now limit.Instant, s *scratch, w lease.Waiter) (allowed, waits bool) {
	s.mayWaitAgain = false
	if allowed = e.gather(now, s); !allowed || !s.Rules.Queues || s.Turn == nil {
		return allowed, false
	}
	if holdWaiter(w) != nil && !s.Turn.Refused {
		switch e.lineUp(now, s, w) {
		case pending:
			return false, true
		case denied:
			s.Turn.Refused = true
		}
	}
	if s.refusedFor > 0 {
		allowed, s.refusedFor = e.gather(now, s), 0
	}
	for i := range s.slots {
		if c := &s.slots[i]; c.meter.Limit == s.Turn.SlotLimit && s.Turn.WaitsForSlot() {
			c.ask.Wait = max(1, s.Turn.Left(now))
		}
	}
	return allowed, false
}

// lineUp finds the place of a request. The outcome is denied if waiting cannot help it.
func (e *Engine) lineUp(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	tokens, slot := false, false
	for i, r := range s.Counters {
		tokens = tokens || s.waitsForTokens(i)
		slot = slot || r.Kind == ruleset.InFlight && s.waitsFor(&s.Matched[i], r) && s.Turn.SlotLimit == 0
	}
	if !tokens && !slot {
		return admitted
	}
	next := e.checkRates(now, s, w)
	for i := range s.Counters {
		if next == admitted && s.waitsForTokens(i) {
			next = e.awaitTokens(now, s, i, w)
		}
	}
	if s.mayWaitAgain = tokens && next == admitted; slot && next == admitted {
		next = e.chooseSlot(now, s, w)
	}
	return next
}

// checkRates writes the results of all limits that count tokens, without charging them. The outcome is denied if one without
// a queue denies, or one that cannot be checked. Otherwise an outage would fill the line of a client within its rate.
func (e *Engine) checkRates(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	if (exactBackend{e}).probe(now, s, w) {
		return pending
	}
	e.backends[ruleset.Recorded].peek(now, s, true)
	e.backends[ruleset.InStore].peek(now, s, true)
	for i, r := range s.Counters {
		if m := &s.Matched[i]; r.Kind.CountsTokens() && !r.Admits && !m.Quota.Shadow && (r.Unavailable || !s.waitsFor(m, r)) {
			return denied
		}
	}
	return admitted
}

// awaitTokens puts a request into the line of a bucket that denies it, or has a line. It needs the result of the match. If
// the request cannot wait there, it must not take the tokens that others are waiting for.
func (e *Engine) awaitTokens(now limit.Instant, s *scratch, i int, w lease.Waiter) outcome {
	m, r := &s.Matched[i], &s.Results[i]
	meter := s.MeterOf(m)
	b := waiting.Bucket{Limit: meter.Limit, Counter: m.Key, Admits: r.Admits, Retry: r.Reading.RetryAfter}
	b.Refill = 1 + limit.Span(min(float64(meter.Params.Per())*float64(m.Cost)/float64(meter.Params.Requests()), float64(limit.Hour)))
	switch waits, refused := e.turns.AwaitTokens(now, s.Turn, &b, w); {
	case waits:
		e.requestTick()
		e.returnSlots(now, s)
		return pending
	case refused && r.Admits:
		s.refused, s.refusedFor = i, b.Refill
		return denied
	case refused:
		return denied
	}
	return admitted
}

// returnSlots gives up the slots that earlier attempts of a request may have got, and its place in their queue.
func (e *Engine) returnSlots(now limit.Instant, s *scratch) {
	if s.Waited {
		e.backends[ruleset.InFlight].undo(now, s)
	}
	e.turns.EndSlot(now, s.Turn, waiting.Served)
	s.Turn.SlotLimit, s.slotsReturned = 0, true
}

// waitsAgain reports whether a denied request goes back to waiting, because another one has taken its tokens after checkRates.
// It does not if the decision has charged a limit in spite of the denial, because the next one would do so again.
func (e *Engine) waitsAgain(now limit.Instant, s *scratch, w lease.Waiter) bool {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if m.Quota.Shadow || e.chargesAlways(r) || !r.Admits && (r.Unavailable || !s.waitsForTokens(i)) {
			return false
		}
	}
	for i, r := range s.Counters {
		if !r.Admits {
			s.Waited = false // the denial has returned the slots
			return e.awaitTokens(now, s, i, w) == pending
		}
	}
	return false
}

// chooseSlot selects the limit at which a request waits for a slot. If several limits have slots, it asks their owners first.
// The request does not wait if one without a queue is full. Otherwise it prefers a full limit, and then a shared capacity.
func (e *Engine) chooseSlot(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	if len(s.slots) > 1 && (slotBackend{e}).probe(now, s, w) {
		return pending
	}
	var chosen *slotCharge
	best := -1
	for i := range s.slots {
		c, rank := &s.slots[i], 0
		full := len(s.slots) > 1 && !s.Results[c.match].Admits
		if full {
			rank += 2
		}
		if c.meter.Fair != nil {
			rank++
		}
		switch {
		case !c.meter.Waits && full && !c.shadow:
			return denied
		case c.meter.Waits && rank > best:
			chosen, best = c, rank
		}
	}
	e.turns.AwaitSlot(now, s.Turn, chosen.meter.Limit)
	return admitted
}

// followAwaited notes the slot that a reservation waits for. If a new policy has freed the request from that limit, it gives
// up the slot, which the owner would grant in any case.
func (e *Engine) followAwaited(now limit.Instant, s *scratch, r *Reservation) {
	before := r.awaited
	r.awaited = hold.ID{}
	for i := range s.slots {
		if a := &s.slots[i].ask; a.Hold == before || a.Wait > 0 {
			r.awaited = a.Hold
		}
	}
	if before != r.awaited && before != (hold.ID{}) {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.holds.Cancel(now, hold.Ask{Op: hold.Take, Hold: before, Number: askNumber(hold.Take, before)}, hold.Done, askNumber(hold.Settle, before))
		e.holds.SendLocked()
	}
}

// endTurn counts how the wait of a decided request has ended, or that it could not wait.
func (e *Engine) endTurn(now limit.Instant, s *scratch) {
	end := waiting.Served
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if r.Admits || r.Unavailable && s.Turn == nil || !s.hasQueue(m, r) {
			continue
		}
		if s.Turn == nil || !s.waitsFor(m, r) {
			e.turns.NoteCouldNotWait(s.MeterOf(m).Limit)
		} else if r.Kind != ruleset.InFlight {
			end = waiting.TimedOut
		}
	}
	if s.Turn != nil {
		e.EndTurn(now, s.Turn, end)
	}
}

func (e *Engine) chargesAlways(r *decision.Result) bool {
	if !r.Kind.CountsTokens() {
		return false
	}
	params, _ := e.store.Rule(r.Ref)
	return params.ChargesAlways()
}
