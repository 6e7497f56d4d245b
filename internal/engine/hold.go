package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// ErrTooManyHolds means that a namespace has no room for another hold.
var ErrTooManyHolds = errors.New("the pool has no memory for more holds of this namespace: settle them earlier, set a shorter timeout, or raise spec.maxKeys")

// Reserve decides a request like DecideOrWait. If it is admitted, Reserve keeps its charges as a
// hold. Settle replaces them by the real cost. The hold ends by itself after the timeout. While
// Reserve returns true, call it again with the same arguments.
//
// If req.UnknownCost is set, each limit charges what its recent holds took.
func (e *Engine) Reserve(now limit.Instant, req *request.Request, ans *request.Answer, r *Reservation, w lease.Waiter) (waits bool, err error) {
	if r.state != reservationAdmitted {
		waits, err = e.decideHold(now, req, ans, r, w)
		if waits || err != nil || ans.Outcome == request.Denied {
			return waits, err
		}
	}
	result := e.keepResponseHolds(now, r, holdWaiter(w))
	if result == hold.Done && r.HasHold() {
		result = e.keepReservation(now, r.ask(), holdWaiter(w))
	}
	if result == hold.Full {
		return false, e.refuseHold(now, r)
	}
	return result == hold.Waiting, nil
}

// keepResponseHolds hands the response holds of a reservation to their owners, one after another. It skips tickets, which are
// in their records already. After hold.Waiting, the next call continues where this one stopped; hold.Full means that memory
// is lacking.
func (e *core) keepResponseHolds(now limit.Instant, r *Reservation, w hold.Waiter) hold.Result {
	for ; r.grant.delivered < len(r.grant.responses); r.grant.delivered++ {
		h := &r.grant.responses[r.grant.delivered]
		if h.IsTicket {
			continue
		}
		ask := hold.Ask{Op: hold.Reserve, Hold: h.ID, Number: askNumber(hold.Reserve, h.ID), Timeout: r.Timeout, Parts: []hold.Part{h.charge.Part}}
		ask.Terms.StaysCharged = true
		if result := e.keepReservation(now, ask, w); result == hold.Waiting || result == hold.Full {
			return result
		}
	}
	return hold.Done
}

// refuseHold undoes an admitted reservation for which there is no room. It returns ErrTooManyHolds.
func (e *Engine) refuseHold(now limit.Instant, r *Reservation) error {
	e.refusedHolds.Add(1)
	e.undoAll(now, r)
	return ErrTooManyHolds
}

// undoAll gives back all tokens and slots that an admitted reservation has taken, including charges that no settlement would
// change.
func (e *Engine) undoAll(now limit.Instant, r *Reservation) {
	for i := range r.grant.tickets {
		t := &r.grant.tickets[i]
		t.Unused = true
		e.SettleTicket(now, t, 0, nil)
	}
	var charges []charge
	for _, p := range r.grant.parts {
		charges = append(charges, charge{Part: p})
	}
	charges = append(charges, r.grant.final...)
	for i := range r.grant.responses {
		switch h := &r.grant.responses[i]; {
		case h.IsTicket:
		case i < r.grant.delivered:
			e.AskHold(now, hold.Ask{Op: hold.Settle, Hold: h.ID, Number: askNumber(hold.Settle, h.ID)}, nil)
		default:
			charges = append(charges, h.charge)
		}
	}
	e.undoReservation(now, charges, r.Handle())
}

// HoldStats counts reservations of tokens. A reservation has a hold for each limit with records, and one for all
// its other limits.
type HoldStats struct {
	Open    int    // holds that this node owns
	Expired uint64 // holds that were not settled in time, while this node owned them
	Refused uint64 // reservations that got ErrTooManyHolds at this node
}

func (e *core) holdStatsLocked(records *record.Stats) HoldStats {
	open, expired := e.holds.Reservations()
	return HoldStats{Open: open + records.OpenHolds, Expired: expired + records.ExpiredHolds, Refused: e.refusedHolds.Load()}
}

// keepReservation asks the owner to store a new hold. If the owner is unreachable or does not answer, this node stores the
// hold itself, and hands it over later. The result is hold.Full if there is no memory for the hold.
func (e *core) keepReservation(now limit.Instant, a hold.Ask, w hold.Waiter) hold.Result {
	e.holds.open(now)
	defer e.holds.close()
	if !e.holds.Unreachable(now, a.Hold) {
		if result := e.holds.Do(now, a, w); result != hold.NoAnswer {
			return result
		}
	}
	if !e.holds.GrantAlone(now, a) {
		return hold.Full
	}
	return hold.Done
}

// decideHold decides the request of a reservation. If it is admitted, r gets what is needed to settle or undo its charges. It
// returns true if the request must wait and try again, and an error if there is no room for its holds. A request without holds
// does not allocate.
func (e *Engine) decideHold(now limit.Instant, req *request.Request, ans *request.Answer, r *Reservation, w lease.Waiter) (waits bool, err error) {
	ans.Reset(len(req.Descriptors))
	ans.Reserves = true
	s, kept := ans.Work.(*scratch)
	if !kept {
		s, kept = e.scratchFor(ans)
		if !kept {
			defer e.scratches.Put(s)
		}
	}
	defer s.endReservation()
	s.beginReservation(req, r)
	var plans []holdPlan
	if e.match(now, req, ans, s) && (r.Stage == nil || e.selectMatches(now, s, r.Stage)) {
		plans, waits = e.reserveMatches(now, s, req, ans, r, w)
	} else {
		s.matched = s.matched[:0] // s may still have the matches and charges of an earlier request
		s.reset()
	}
	e.endAttempt(s, ans, waits)
	if waits {
		r.state = reservationPending
		if s.slotsReturned { // an owner remembers returned slots, so the next attempt needs other IDs
			r.state = reservationNew
			r.Hold.Lo = askNumber(hold.Take, r.Hold)
		}
		return true, nil
	}
	if r.Stage != nil && r.Stage.isSecond() {
		e.endSecond(r.Stage, s, ans)
	}
	if ans.Outcome == request.Denied {
		e.dropHolds(now, s, plans)
		return false, nil
	}
	r.Stage.endDeniedTrials(&s.decision)
	e.noteCharges(now, s, req, r, plans)
	if len(r.grant.tickets) > 0 {
		r.Hold = hold.ID(e.records.MarkOrigin(limit.Key(r.Hold)))
	}
	return false, e.checkRoom(now, r)
}

// beginReservation copies the settings of a reservation into s, so that the next decision takes slots and reserves tokens as r
// asks. Call endReservation before reusing s for another request.
func (s *scratch) beginReservation(req *request.Request, r *Reservation) {
	s.hold = r.Hold
	s.slotTimeout = r.SlotTimeout
	s.waited = r.state == reservationPending
	s.turn = r.Turn
	s.questions = r.Questions
	s.slotsReturned = false
	s.maxDuration = min(cmp.Or(req.MaxDuration, limit.Forever), cmp.Or(r.MaxSlotTimeout, limit.Forever))
	s.stage = r.Stage
	if !r.SlotsOnly {
		s.work = account.Reserved
		s.matcher.Reserves = true
	}
}

func (s *scratch) endReservation() {
	s.hold = hold.ID{}
	s.waited = false
	s.work = 0
	s.matcher.Reserves = false
	s.turn = nil
	s.stage = nil
}

// reserveMatches decides a reservation whose limits have been matched. The plans say for each match whether its charge is
// final, or an estimate that a settlement will replace. They are nil if the request needs no holds.
func (e *core) reserveMatches(now limit.Instant, s *scratch, req *request.Request, ans *request.Answer, r *Reservation, w lease.Waiter) (plans []holdPlan, waits bool) {
	ans.AwaitsResponse = !r.SlotsOnly || r.AwaitsResponse
	estimates := ans.AwaitsResponse && e.estimateResponseCosts(now, s, req, r)
	if r.SlotsOnly && !estimates && !s.takesSlots() && !r.Stage.defers() {
		s.reset()
		return nil, e.decideMatches(now, s, ans, nil, w)
	}
	planner := holdPlanner{request: req, reservation: r, estimates: estimates}
	waits = e.decideMatches(now, s, ans, &planner, w)
	return planner.plans, waits
}

// checkRoom undoes an admitted reservation and returns an error, if its handle or this node has no room for its holds.
func (e *Engine) checkRoom(now limit.Instant, r *Reservation) error {
	held := len(r.grant.parts) + len(r.grant.tickets) + r.separateHolds()
	most := r.maxParts()
	if held > most || len(r.grant.slots) > hold.MaxSlots {
		e.undoAll(now, r)
		return fmt.Errorf("%d limits apply to this request: a hold can have %d", held+len(r.grant.slots), most)
	}
	if slices.ContainsFunc(r.grant.tickets, func(t record.Ticket) bool { return !e.records.AdmitsHold(now, t.Rule()) }) {
		return e.refuseHold(now, r)
	}
	return nil
}

// undoReservation returns the tokens and slots of a request whose hold cannot be made.
func (e *core) undoReservation(now limit.Instant, charges []charge, h hold.Handle) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range h.IDs()[1:] {
		e.holds.Do(now, hold.Ask{Op: hold.Settle, Hold: id, Number: askNumber(hold.Settle, id)}, nil)
	}
	for _, c := range charges {
		e.refundLocked(now, c)
	}
	e.holds.sendLocked()
}

// refundLocked undoes a charge that was made just now.
func (e *core) refundLocked(now limit.Instant, c charge) {
	e.addToChargeLocked(now, c, -c.Tokens)
	e.records.DropRefunded(c.Counter.Key, c.Tokens)
}

// RefundFinal refunds the charges of a granted reservation that no settlement changes. Call it once, if the
// hold will never reach its caller, or if the second reservation of its request is denied.
func (e *Engine) RefundFinal(now limit.Instant, r *Reservation) {
	e.undoReservation(now, r.grant.final, hold.Handle{})
}

// AskHold asks the owner of a hold to settle or renew it. If the result is hold.Waiting, call it again with the same Ask when
// w is woken. With a nil w the caller gives up, but the node goes on asking.
func (e *Engine) AskHold(now limit.Instant, a hold.Ask, w hold.Waiter) hold.Result {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.protocols.start(now, hold.Version)
	a.Cost = e.meters.rules().BoundCost(a.Cost)
	result := e.holds.Do(now, a, w)
	e.correctAllLocked(now)
	e.holds.sendLocked()
	return result
}

// correctAllLocked charges or refunds the difference between estimate and real cost for each hold that has just ended. It also
// adds the real costs to their limits' averages.
func (e *core) correctAllLocked(now limit.Instant) {
	for _, c := range e.holds.TakeCorrections() {
		if c.Cost > 0 {
			e.costs.Observe(c.Counter.Limit, c.Cost)
		}
		e.backends.correctLocked(now, c)
	}
}
