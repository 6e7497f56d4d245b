package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file turns the stops of a waiting request into Asks, see wait.go.

// holdFor returns the hold ID under which a request waits at the owner of match i: that of its slot, or a new one for tokens.
func (b *backendSet) holdFor(s *scratch, i int) limit.Key {
	r := &s.results[i]
	if r.kind == ruleset.InFlight {
		return limit.Key(s.slots[r.index].ask.Hold)
	}
	return limit.Key(hold.Slot(s.exact[r.index].ID.Key, b.waiting.NewNumber()))
}

// askOfStop returns the operation and the IDs of a waiting request's message to an owner. At its last stop, the request takes
// the slot or tokens at once. At earlier stops it only waits for its turn, and takes them later.
func askOfStop(stop *queueing.Stop) hold.Ask {
	a := hold.Ask{Op: hold.Keep, Hold: hold.ID(stop.Hold)}
	switch {
	case stop.ForSlot && stop.TakesAtOnce:
		a.Op = hold.Take
	case !stop.ForSlot && (stop.TakesAtOnce || stop.HadTurn()):
		a.Op = hold.Reserve
	}
	a.Number = askNumber(a.Op, a.Hold)
	return a
}

// askAtStop asks the owner for the slot or the tokens of match i. wait is the longest time that the request may spend in the
// owner's queue.
func (b *backendSet) askAtStop(now limit.Instant, s *scratch, i int, stop *queueing.Stop, wait limit.Span, w lease.Waiter) hold.Result {
	b.holds.open(now)
	defer b.holds.close()
	a := askOfStop(stop)
	minority := b.holds.protocols.view.Minority
	a.Wait = wait
	a.HasWaited(now.Sub(s.turn.Began))
	if s.turn.Moves && s.meterOf(&s.matched[i]).ForAll {
		s.turn.Moves = false
		a.Remark = hold.Moved
	}
	if !stop.ForSlot {
		if minority { // no owner would ever give the request its turn
			return hold.NoAnswer
		}
		m := &s.matched[i]
		return b.holds.Do(now, a.ForTokens(counterID(m.Key, s.meterOf(m)), max(1, m.Cost)), holdWaiter(w))
	}
	slots := slotBackend{b}
	c := s.slots[s.results[i].index]
	a.Parts = s.withSharedRates(c.ask.Parts)
	a.Most = c.ask.Most
	a.Timeout = c.ask.Timeout
	c.ask = a
	if minority && slots.onUnreachable(&c) != policy.Deny {
		w = nil
	}
	return slots.askLocked(now, &c, holdWaiter(w))
}

// withSharedRates appends a Part for each FairShare rate at which a request queues. If the caller leaves, the owner of the
// request's slot uses these Parts to notify the queues of those rates.
func (s *scratch) withSharedRates(parts []hold.Part) []hold.Part {
	for _, i := range s.stopPlan {
		m := &s.matched[i]
		if meter := s.meterOf(m); meter.Fair != nil && !meter.InFlight && len(parts) < hold.MaxParts {
			parts = append(parts, hold.Part{Counter: counterID(m.Key, meter)})
		}
	}
	return parts
}

// reachesOwner reports whether the owner of the Exact bucket of match i answers.
func (b *backendSet) reachesOwner(now limit.Instant, s *scratch, i int) bool {
	b.holds.open(now)
	defer b.holds.Unlock()
	return !b.holds.Unreachable(now, hold.Slot(s.exact[s.results[i].index].ID.Key, 0))
}

// AwaitsPlace reports whether a request has asked for a place in an owner's queue, and has no answer yet.
func (e *Engine) AwaitsPlace(t *queueing.Turn) bool {
	if len(t.Stops) == 0 {
		return false
	}
	e.holds.Lock()
	defer e.holds.Unlock()
	return e.holds.Unanswered(askOfStop(&t.Stops[len(t.Stops)-1]).Number)
}

// leaveStop cancels a request's wait at one owner. That frees its place in the queue, or the slot or tokens that it has been
// given. end says why.
func (b *backendSet) leaveStop(now limit.Instant, stop *queueing.Stop, end queueing.End) {
	b.holds.Lock()
	defer b.holds.close()
	a := askOfStop(stop)
	if end == queueing.Withdrawn {
		a.Remark = hold.Withdrawn
	}
	result := hold.Done // the answer may be on its way
	if stop.State == queueing.PushedOut {
		result = hold.PushedOut
	}
	b.holds.Cancel(now, a, result, askNumber(hold.Settle, a.Hold))
	for _, c := range b.holds.TakeCorrections() {
		b.correctLocked(now, c)
	}
}

// retryAfter returns how long it takes until the Exact bucket of match i has enough tokens for the request, as far as this node
// knows. It returns 0 if there are enough now.
func (b *backendSet) retryAfter(now limit.Instant, s *scratch, i int) limit.Span {
	c := s.exact[s.results[i].index].Charge
	b.lease.Look(now, &c)
	if c.Outcome == lease.Admitted {
		return 0
	}
	return c.Reading.RetryAfter
}
