package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// When a limit stops having records, the open holds in those records move to package hold. They can no longer be settled by a
// receipt in the record, because the receipt would not reach the limit's new counter. They need an owner instead, because only a
// hold's owner can tell a first settlement from a repeated one.

// MayHaveMoved reports whether a ticket may have become a token hold, because its limit has stopped having records since the
// reservation. Settling it in the record would then miss the counter, so call AskMovedHold first.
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

// MayHaveMovedUnseen reports whether a ticket is older than this node, which then cannot know whether it became a token hold
// during a rollback. Update the ticket, and call NotifyMovedHold too. That is safe: only the place that has the hold acts on
// it.
func (e *Engine) MayHaveMovedUnseen(t *record.Ticket) bool {
	return limit.Instant(e.startedAt.Load()) >= t.ReservedAt()
}

// NotifyMovedHold sends a settlement or renewal to the owner that would have the ticket if it had become a token hold. It
// does not wait for the answer.
func (e *Engine) NotifyMovedHold(now limit.Instant, t *record.Ticket, a hold.Ask) {
	e.AskHold(now, movedAsk(t, &a), nil)
}

func movedAsk(t *record.Ticket, a *hold.Ask) hold.Ask {
	a.Hold = hold.ID(t.ID())
	return a.WithoutMemory()
}

// AskMovedHold settles or renews a ticket that may have become a token hold, by asking that hold's owner. It waits as AskHold
// does. If inRecord is true, the hold has not moved, and the caller must update the ticket in its record.
// A settlement must state its cost, even if that is the estimate.
func (e *Engine) AskMovedHold(now limit.Instant, t *record.Ticket, a hold.Ask, w hold.Waiter) (result hold.Result, inRecord bool) {
	result = e.AskHold(now, movedAsk(t, &a), w)
	if a.Op == hold.Settle && (result == hold.Done || result == hold.Settled) {
		e.closeMovedTicket(now, t, a.Cost)
	}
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

// closeMovedTicket writes the receipt for a ticket that was settled as a token hold. The bill needs it, and so does the quota
// if the limit gets its records back.
func (e *core) closeMovedTicket(now limit.Instant, t *record.Ticket, cost limit.Amount) {
	if e.meters.rules().Records(t.Rule().Limit, 0) { // the hold's owner has added the difference to the record
		cost = t.Estimate()
	}
	e.mu.Lock()
	e.protocols.start(now, record.Version)
	e.mu.Unlock()
	e.records.Settle(now, t, cost, nil)
}

// LimitIndex finds the limits of one snapshot for settlements. It is immutable.
type LimitIndex = ruleset.Index

// IndexedLimit is a limit in a LimitIndex.
type IndexedLimit = ruleset.IndexedLimit

// LimitIndex returns a lookup table of the limits in the current policies. A settlement uses it to find the limits that its
// holds and its named costs refer to. The table is built on first use.
func (e *Engine) LimitIndex() *LimitIndex { return e.index.Of(e.meters.rules()) }
