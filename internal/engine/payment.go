package engine

import (
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// The estimate of a reservation has chosen between a quota and its credits, but the real cost decides who pays.
//
// A settlement always writes the cost into the record that has the hold, so any node may repeat it. If the other payer should pay,
// the cost then moves: it is charged there like a request, and reversed here. With Exact, two costs therefore cannot get the same room.
//
//	the hold is at  and the cost                  then
//	the quota       fits the hold                 it stays, and no further message is sent
//	the quota       exceeds it                    it stays if the quota grants the excess, and otherwise moves to the credits
//	the credits     exceeds the unused quota      it stays
//	the credits     may fit                       it moves to the quota
//
// A cost stays if the other payer has no room for it either. If only open holds fill that payer, the cost waits for their settlements,
// see payment_moves.go.
//
// No tokens can be taken from a period that has ended. A cost on the credits then moves to the quota of the new period. A cost on the
// quota stays in its own period, unless the record shows that it does not fit there. The same look at the record precedes the settlement
// of a long hold, because a stopping node may have given its room to a waiting cost.

const (
	// paymentPatience is how long a settlement waits for other nodes to choose its payer. It must leave time to confirm the receipt
	// within the timeout of a settlement. Smaller: the estimate chooses the payer during a hand-over.
	paymentPatience = limit.Second

	// longHold is the age from which a hold may lose its room. Smaller: more settlements fetch the record. Larger: longer stops.
	longHold = limit.Minute

	// turnTimeout is the timeout of the hold that selects one of several settlements of a ticket.
	turnTimeout = 2 * paymentPatience
)

// paymentStep is what a Payment does next.
type paymentStep uint8

const (
	claimExcess  paymentStep = iota // take the cost above the estimate from the quota
	refreshQuota                    // fetch the quota's record, because this node's copy may show too much usage
	lookUp                          // find out whether the ticket is settled already
	openTurn                        // make a hold with the name of the ticket; a simultaneous repetition makes the same one
	takeTurn                        // settle that hold, which only one of them can
	claimCredits                    // take the cost that the quota lacks from the credits
	confirm                         // the receipt is written: wait until a second node has all changes
)

// Payment is the settlement of a ticket whose cost may move to another payer. The engine completes it even if no caller waits.
type Payment struct {
	ticket record.Ticket // that has the cost now
	cost   limit.Amount
	isOnly bool // no other settlement of the ticket exists
	began  limit.Instant

	step       paymentStep
	asksRecord bool            // no owner can say whether the cost fits the quota
	lookup     *record.Query   // nil until it begins
	serial     uint64          // among the payments of this node
	changes    []*record.Query // its receipts and reversals

	wakeUp
	caller record.Waiter // may be nil
	result atomic.Uint32 // a record.Result
}

// Result says whether a second node has the settlement. It is safe for concurrent use.
func (p *Payment) Result() record.Result { return record.Result(p.result.Load()) }

// Ticket returns the ticket that has the cost. That may change after the Result. It is not safe for concurrent use, so outside of
// this package only simulations call it.
func (p *Payment) Ticket() *record.Ticket { return &p.ticket }

func (p *Payment) isOnCredits() bool { return p.ticket.Rule().NeverRenews() }

// Settlement is a settled ticket on its way to a second node.
type Settlement interface{ Result() record.Result }

// Pay is SettleTicket, but lets the Alternative of the ticket pay if it should. Set isOnly if no caller has the ticket, so that it is settled only once.
func (e *Engine) Pay(now limit.Instant, t *record.Ticket, cost limit.Amount, isOnly bool, w record.Waiter) Settlement {
	mayMove := e.mayMove(now, t, cost)
	if !mayMove && !e.mayFitUnseen(now, t, cost) {
		return e.SettleTicket(now, t, cost, w)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.payments.started++
	p := &Payment{ticket: *t, cost: cost, isOnly: isOnly, began: now, caller: w, serial: e.payments.started}
	p.flush = e.requestFlush
	switch {
	case !mayMove:
		p.step = refreshQuota
	case p.isOnCredits():
		p.step = lookUp
	}
	if e.advanceLocked(now, p) {
		e.payments.open = append(e.payments.open, p)
		e.requestTick()
	}
	return p
}

// mayMove reports whether the other payer of a ticket may have to pay a cost.
func (e *core) mayMove(now limit.Instant, t *record.Ticket, cost limit.Amount) bool {
	switch {
	case t.Alternative == nil || cost == 0:
		return false
	case t.Rule().NeverRenews():
		return cost <= e.unused(now, t.Alternative.Payer)
	}
	return e.excessOf(now, t, cost) > 0 || now.Sub(t.ReservedAt()) >= longHold
}

// mayFitUnseen reports whether a cost on the credits may fit the quota, because of settlements that this node has not seen.
func (e *core) mayFitUnseen(now limit.Instant, t *record.Ticket, cost limit.Amount) bool {
	if t.Alternative == nil || cost == 0 || !t.Rule().NeverRenews() {
		return false
	}
	unsure := e.records.UnsureEstimates(now, t.Alternative.Key)
	return unsure > 0 && cost <= e.unused(now, t.Alternative.Payer).Add(unsure)
}

// periodEndOf returns the end of the period in which the ticket of a quota was reserved.
func periodEndOf(t *record.Ticket) limit.Instant { return t.Rule().Params.WindowEnd(t.ReservedAt()) }

// fitsByRecord reports whether the usage of a quota leaves room for the cost of a payment, in the period of its reservation.
func (e *core) fitsByRecord(now limit.Instant, p *Payment) bool {
	t := &p.ticket
	end := min(periodEndOf(t), now+1)
	used := e.records.BalanceBefore(end, t.Key, t.Rule()).Used
	if t.Deadline() < end && e.records.StillCounts(end, t) {
		used -= t.Estimate()
	}
	return used.Add(p.cost) <= t.Rule().Params.Burst()
}

// unused returns the tokens that a payer would have left without its open holds, as far as this node knows.
func (e *core) unused(now limit.Instant, payer record.Payer) limit.Amount {
	return payer.Rule.Params.Burst() - e.records.Balance(now, payer.Key, payer.Rule).Used
}

// refreshUnused is unused, and also asks the owner for the entries that the next call needs.
func (e *core) refreshUnused(now limit.Instant, payer record.Payer) limit.Amount {
	e.records.Take(now, &record.Charge{Key: payer.Key, Rule: payer.Rule})
	return e.unused(now, payer)
}

// excessOf returns the part of a cost for which the hold of a ticket has kept no room.
func (e *core) excessOf(now limit.Instant, t *record.Ticket, cost limit.Amount) limit.Amount {
	if e.records.StillCounts(now, t) {
		return cost - t.Alternative.Granted
	}
	return cost
}

// advanceLocked takes the steps of a payment until it has to wait, and reports whether it does.
func (e *core) advanceLocked(now limit.Instant, p *Payment) (waits bool) {
	isLate := now.Sub(p.began) >= paymentPatience
	if isLate && p.step != confirm {
		e.writeReceipt(now, p)
	}
	for waits = false; !waits && p.step != confirm; {
		switch p.step {
		case claimExcess:
			waits = e.claimExcess(now, p)
		case refreshQuota:
			waits = e.refreshQuota(now, p)
		case lookUp:
			waits = e.lookUp(now, p)
		case openTurn, takeTurn:
			waits = e.awaitTurnLocked(now, p)
		case claimCredits:
			waits = e.claimCreditsLocked(now, p)
		case confirm:
		}
	}
	return waits || !isLate && e.payments.isMoving(p) || p.awaitsChanges()
}

func (e *core) writeReceipt(now limit.Instant, p *Payment) {
	p.changes = append(p.changes, e.SettleTicket(now, &p.ticket, p.cost, p))
	p.step = confirm
}

func (e *core) claimExcess(now limit.Instant, p *Payment) (waits bool) {
	excess := e.excessOf(now, &p.ticket, p.cost)
	if excess <= 0 || now >= periodEndOf(&p.ticket) {
		p.asksRecord = true
		p.step = lookUp
		return false
	}
	claimed, outcome := e.claim(now, p.ticket.Payer(), excess, p)
	switch outcome {
	case claimPending:
		return true
	case claimDenied:
		p.step = lookUp
	case claimGranted, claimUnanswered: // an owner that does not answer may have room, so that is no reason to spend credits
		e.writeReceipt(now, p)
		e.records.Release(now, claimed, 0) // the receipt has these tokens now
	}
	return false
}

func (e *core) refreshQuota(now limit.Instant, p *Payment) (waits bool) {
	if p.lookup == nil {
		p.lookup = e.records.Fetch(now, p.ticket.Alternative.Key, p)
	}
	if p.lookup.Result() == record.Waiting {
		return true
	}
	p.lookup = nil
	if e.mayMove(now, &p.ticket, p.cost) {
		p.step = lookUp
	} else {
		e.writeReceipt(now, p)
	}
	return false
}

func (e *core) lookUp(now limit.Instant, p *Payment) (waits bool) {
	if p.isOnly && !p.asksRecord {
		e.beginMoveLocked(now, p)
		return false
	}
	if p.lookup == nil {
		p.lookup = e.records.Fetch(now, p.ticket.Key, p)
	}
	switch result := p.lookup.Result(); {
	case result == record.Waiting:
		return true
	case result != record.Done, !e.records.AwaitsCost(now, &p.ticket), !e.mayMove(now, &p.ticket, p.cost), p.asksRecord && e.fitsByRecord(now, p):
		e.writeReceipt(now, p)
	default:
		p.step = openTurn
	}
	return false
}

// awaitTurnLocked lets only one of several simultaneous settlements of a ticket move its cost.
func (e *core) awaitTurnLocked(now limit.Instant, p *Payment) (waits bool) {
	id := hold.ID(p.ticket.ID())
	id.Lo = ^id.Lo // the ticket's own ID is that of its hold if the limit loses its records
	ask := hold.Ask{Op: hold.Settle, Hold: id}
	if p.step == openTurn {
		ask = hold.Ask{Op: hold.Reserve, Hold: id, Timeout: turnTimeout, Terms: hold.Terms{Limit: p.ticket.Rule().Limit}}
	}
	ask.Number = askNumber(ask.Op, hold.ID{Hi: e.gossip.Life(), Lo: p.serial << 8}) // no other settlement has it
	e.protocols.start(now, hold.Version)
	result := e.holds.Do(now, ask, p)
	e.holds.sendLocked()
	switch {
	case result == hold.Waiting:
		return true
	case result != hold.Done:
		e.writeReceipt(now, p)
	case p.step == openTurn:
		p.step = takeTurn
	default:
		e.beginMoveLocked(now, p)
	}
	return false
}

// beginMoveLocked goes on with a payment that alone may move the cost. The receipt of a quota waits for the credits, so that no
// other request sees an overdraft that is about to be reversed.
func (e *core) beginMoveLocked(now limit.Instant, p *Payment) {
	if !p.isOnCredits() {
		p.step = claimCredits
		return
	}
	e.writeReceipt(now, p)
	e.queueMoveLocked(now, p)
}

func (e *core) claimCreditsLocked(now limit.Instant, p *Payment) (waits bool) {
	claimed, outcome := e.claim(now, p.ticket.Alternative.Payer, p.cost, p)
	if outcome == claimPending {
		return true
	}
	e.writeReceipt(now, p)
	if outcome == claimGranted {
		e.move(now, p, claimed.Ticket)
	}
	e.queueMoveLocked(now, p) // to the quota, if only open holds have filled it; or to the credits, for the same reason
	return false
}

// awaitsChanges reports whether a second node has yet to confirm a change. Otherwise it sets the result, and wakes the caller.
func (p *Payment) awaitsChanges() bool {
	has := func(r record.Result) bool {
		return slices.ContainsFunc(p.changes, func(q *record.Query) bool { return q.Result() == r })
	}
	switch {
	case has(record.Waiting):
		return true
	case has(record.NoAnswer):
		p.result.Store(uint32(record.NoAnswer))
	default:
		p.result.Store(uint32(record.Done))
	}
	if p.caller != nil {
		p.caller.Wake()
	}
	p.caller = nil
	p.changes = nil
	return false
}

// claimOutcome says whether a payer has room for a cost.
type claimOutcome uint8

const (
	claimUnanswered claimOutcome = iota // the owner is silent, or the limit spends nothing now
	claimPending                        // the waiter is woken when the owner has answered
	claimGranted
	claimDenied
)

// currentRule returns the counter of a payer, and its rule in the policy that is in force. The rule is nil if the limit is gone.
func (e *core) currentRule(payer record.Payer) (estimate.ID, *record.Rule) {
	id := e.meters.counterOf(payer.Key, payer.Rule)
	return id, e.meters.rules().RuleOf(id.Limit, id.Variant).Like(payer.Rule)
}

// claim takes tokens from a payer if it has room for all of them. The hold has a ticket only if they are granted. Settle or release it
// at once.
func (e *core) claim(now limit.Instant, payer record.Payer, tokens limit.Amount, w lease.Waiter) (*record.Hold, claimOutcome) {
	id, rule := e.currentRule(payer)
	l := e.index.Of(e.meters.rules()).ByID(id.Limit)
	if rule == nil || l == nil || l.Quota.Paused || rule.NeverRenews() && !e.records.AdmitsCredits(now, payer.Key, rule) {
		return nil, claimUnanswered
	}
	h := &record.Hold{Deadline: now.Add(paymentPatience)}
	if !rule.Exact {
		c := record.Charge{Key: payer.Key, Rule: rule, Cost: tokens, Reserve: true, Hold: h}
		e.records.Take(now, &c)
		if c.Admitted {
			return h, claimGranted
		}
		return nil, claimDenied
	}
	c := lease.Charge{ID: id, Params: &rule.Params, Rule: rule, OnUnreachable: lease.Deny, Cost: tokens, Reserve: true, Hold: h}
	e.lease.Take(now, &c, w)
	switch {
	case c.Outcome == lease.Admitted:
		return h, claimGranted
	case c.Outcome == lease.Pending:
		return nil, claimPending
	case c.Unavailable:
		return nil, claimUnanswered
	}
	return nil, claimDenied
}

// move gives the cost of a settled payment to the payer that has granted it.
func (e *core) move(now limit.Instant, p *Payment, claimed *record.Ticket) {
	from := p.ticket
	charged := e.SettleTicket(now, claimed, p.cost, p)
	reversed := e.records.Reverse(now, &from, p.cost, p)
	e.lease.Refresh(from.Key)
	if p.Result() == record.Waiting {
		p.changes = append(p.changes, charged, reversed)
	}
	if ref, ok := e.store.Ref(claimed.Rule().Limit, 0); ok {
		e.store.TallyCall(ref, true, p.cost, false)
	}
	p.ticket = *claimed
	p.ticket.Alternative = &record.Alternative{Payer: from.Payer()}
}
