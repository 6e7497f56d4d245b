package engine

import (
	"github.com/sluice-dev/sluice/enforcer/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// When a limit loses its records, their open holds move to package hold. A receipt would no longer reach the counter,
// and only the owner of a hold can tell a first settlement from a repeated one.

// MayHaveMoved reports whether the hold of a ticket may have left its record. Then call AskMovedHold first.
func (e *Engine) MayHaveMoved(t *record.Ticket) bool {
	rules := e.meters.rules()
	id := t.Rule().Limit
	if t.Rule().OnlyBills() {
		return false
	}
	if rules.Records(id, 0) {
		return t.ReservedAt() <= rules.HoldsMovedAt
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
	result = e.AskHold(now, movedAsk(t, &a), w)
	if result != hold.Unknown {
		return result, false
	}
	rules := e.meters.rules()
	if rules.Records(t.Rule().Limit, 0) {
		return result, true
	}
	if now.Sub(rules.HoldsMovedAt) < handOverTime { // the owner of the record may not have moved it yet
		return hold.NoAnswer, false
	}
	return result, now < t.Deadline() // it was settled before the move, or this node has an outdated policy
}

// LimitIndex finds the limits of one snapshot for settlements. It is immutable.
type LimitIndex = ruleset.Index

// IndexedLimit is a limit in a LimitIndex.
type IndexedLimit = ruleset.IndexedLimit

// LimitIndex returns the index of the policies in force. It is built when a settlement first needs it.
func (e *Engine) LimitIndex() *LimitIndex { return e.index.Of(e.meters.rules()) }
