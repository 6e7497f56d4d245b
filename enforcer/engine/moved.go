package engine

import (
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// When a limit loses its records, their open holds move to package hold. A receipt would no longer reach the counter,
// and only the owner of a hold can tell a first settlement from a repeated one.

// moveHoldsLocked moves the holds whose estimates endRecordingLocked has charged.
func (e *Engine) moveHoldsLocked(now limit.Instant, ends func(limit uint64, variant uint16) bool) {
	for _, h := range e.records.OwnedHolds(now, !e.gossip.Joined()) {
		rule := h.Ticket.Rule()
		id, _, ok := e.successorLocked(now, h.Ticket.Key, rule)
		if !ok || !ends(rule.Limit, rule.Variant) {
			continue
		}
		ask := hold.Ask{Op: hold.Reserve, Hold: hold.ID(h.Ticket.ID()), Timeout: h.Deadline.Sub(now), Parts: []hold.Part{{Counter: id, Tokens: h.Ticket.Estimate()}}}
		if h.Keeps {
			ask.Parts = append(ask.Parts, hold.StaysCharged())
		}
		e.protocols.start(now, hold.Version)
		e.holds.GrantAlone(now, ask) // without room, the estimate stays charged
		e.sendHoldsLocked()
	}
}

// MayHaveMoved reports whether the hold of a ticket may have left its record. Then call AskMovedHold first.
func (e *Engine) MayHaveMoved(t *record.Ticket) bool {
	rules, id := e.rules.Load(), t.Rule().Limit
	if t.Rule().OnlyBills() {
		return false
	}
	if rules.records(id, 0) {
		return t.ReservedAt() <= rules.holdsMovedAt
	}
	_, exists := e.store.Ref(id, 0)
	return exists
}

// MayHaveMovedUnseen reports whether a hold is older than this node, which may have missed a rollback then. Besides the
// ticket, call NotifyMovedHold: a hold that has moved ignores the receipt, and one that has not ignores the Ask.
func (e *Engine) MayHaveMovedUnseen(t *record.Ticket) bool {
	return limit.Instant(e.startedAt.Load()) >= t.ReservedAt()
}

// NotifyMovedHold sends an Ask for the hold of a ticket, and does not wait for the answer.
func (e *Engine) NotifyMovedHold(now limit.Instant, t *record.Ticket, a hold.Ask) {
	e.AskHold(now, movedAsk(t, &a), nil)
}

func movedAsk(t *record.Ticket, a *hold.Ask) hold.Ask {
	a.Hold = hold.ID(t.ID())
	return a.WithoutMemory()
}

// AskMovedHold is AskHold for the hold of a ticket. If that hold has not moved, inRecord is true.
func (e *Engine) AskMovedHold(now limit.Instant, t *record.Ticket, a hold.Ask, w hold.Waiter) (result hold.Result, inRecord bool) {
	if result = e.AskHold(now, movedAsk(t, &a), w); result != hold.Unknown {
		return result, false
	}
	rules := e.rules.Load()
	if rules.records(t.Rule().Limit, 0) {
		return result, true
	}
	if now.Sub(rules.holdsMovedAt) < handOverTime { // the owner of the record may not have moved it yet
		return hold.NoAnswer, false
	}
	return result, now < t.Deadline() // it was settled before the move, or this node has an outdated policy
}
