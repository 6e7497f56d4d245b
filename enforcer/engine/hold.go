package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// ErrTooManyHolds means that a namespace has no room for another hold.
var ErrTooManyHolds = errors.New("the pool has no memory for more holds of this namespace: settle them earlier, set a shorter timeout, or raise spec.maxKeys")

// Reservation is a request that reserves tokens before its cost is known.
type Reservation struct {
	Hold    hold.ID // random
	Timeout limit.Span

	// SlotsOnly keeps only the slots of limits on requests in flight. The cost of the request is
	// final.
	SlotsOnly bool

	// SlotTimeout is when the slots return by themselves. With 0, the timeout of each limit applies.
	SlotTimeout limit.Span

	// WantsTickets keeps the holds of counters with a record in those records. Settle them with
	// Engine.SettleTicket: Handle does not identify them.
	WantsTickets bool

	// KeepsEstimate leaves the reserved tokens charged if the hold expires.
	KeepsEstimate bool

	tickets []record.Ticket
	parts   []hold.Part // the other charges that a settlement replaces; nil before the decision
	final   []hold.Part // the other charges
	slots   []uint64    // see hold.Handle
	limit   uint64      // a hold without parts takes the room of this limit; 0 in an unknown domain
	waited  bool        // an attempt to decide it was pending
}

// Handle returns what the caller needs to settle the reservation.
func (r *Reservation) Handle() hold.Handle { return hold.Handle{ID: r.Hold, Slots: r.slots} }

// HasHold reports whether Handle.ID is a hold. Otherwise the reservation has only slots and tickets.
func (r *Reservation) HasHold() bool {
	return !r.SlotsOnly && (len(r.parts) > 0 || len(r.tickets) == 0)
}

// Tickets returns the holds of counters with a record, see WantsTickets.
func (r *Reservation) Tickets() []record.Ticket { return r.tickets }

// Reserve decides a request like DecideOrWait. If it is admitted, Reserve keeps its charges as a
// hold. Settle replaces them by the real cost. The hold ends by itself after the timeout. While
// Reserve returns true, call it again with the same arguments.
//
// If req.UnknownCost is set, each limit charges what its recent holds took.
func (e *Engine) Reserve(now limit.Instant, req *request.Request, ans *request.Answer, r *Reservation, w lease.Waiter) (waits bool, err error) {
	if r.parts == nil {
		waits, err = e.decideHold(now, req, ans, r, w)
		if waits || err != nil || ans.Outcome == request.Denied {
			return waits, err
		}
	}
	if !r.HasHold() {
		return false, nil
	}
	ask := hold.Ask{Op: hold.Reserve, Hold: r.Hold, Number: r.Hold.Lo | 2, Timeout: r.Timeout, Parts: r.parts}
	switch {
	case len(r.parts) == 0 && r.limit != 0:
		ask.Parts = []hold.Part{hold.OfLimit(r.limit)}
	case len(r.parts) > 0 && r.KeepsEstimate:
		ask.Parts = append(slices.Clip(r.parts), hold.StaysCharged())
	}
	switch e.keepReservation(now, ask, holdWaiter(w)) {
	case hold.Waiting:
		return true, nil
	case hold.Full:
		return false, e.refuseHold(now, r)
	}
	return false, nil
}

// refuseHold undoes an admitted reservation for which there is no room. It returns ErrTooManyHolds.
func (e *Engine) refuseHold(now limit.Instant, r *Reservation) error {
	e.refusedHolds.Add(1)
	e.undoAll(now, r)
	return ErrTooManyHolds
}

// undoAll returns all that an admitted reservation has taken.
func (e *Engine) undoAll(now limit.Instant, r *Reservation) {
	for i := range r.tickets {
		e.SettleTicket(now, &r.tickets[i], 0, nil)
	}
	e.undoReservation(now, slices.Concat(r.parts, r.final), r.Handle())
}

// HoldStats counts reservations of tokens. A reservation has a hold for each limit with records, and one for all
// its other limits.
type HoldStats struct {
	Open    int    // holds that this node owns
	Expired uint64 // holds that were not settled in time, while this node owned them
	Refused uint64 // reservations that got ErrTooManyHolds at this node
}

func (e *Engine) holdStatsLocked(records *record.Stats) HoldStats {
	open, expired := e.holds.Reservations()
	return HoldStats{Open: open + records.OpenHolds, Expired: expired + records.ExpiredHolds, Refused: e.refusedHolds.Load()}
}

// keepReservation gives a hold to its owner. Without an answer, this node keeps it until the owner has it.
func (e *Engine) keepReservation(now limit.Instant, a hold.Ask, w hold.Waiter) hold.Result {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.sendHoldsLocked()
	e.protocols.start(now, hold.Version)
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

// decideHold decides a request, and notes what it has charged.
func (e *Engine) decideHold(now limit.Instant, req *request.Request, ans *request.Answer, r *Reservation, w lease.Waiter) (waits bool, err error) {
	ans.Reset(len(req.Descriptors))
	s := newScratch()
	s.hold, s.slotTimeout, s.waited = r.Hold, r.SlotTimeout, r.waited
	s.maxDuration = cmp.Or(req.MaxDuration, limit.Forever)
	if !r.SlotsOnly {
		s.work, s.matcher.Reserves = account.Reserved, true
	}
	var replaced []bool
	if e.match(req, ans, s) {
		allowed := e.gather(now, s)
		replaced = s.replaced(req)
		holds := s.planHolds(now, r, replaced)
		if e.decide(now, s, allowed, ans, w) {
			r.waited = true
			return true, nil
		}
		r.tickets = e.finishHolds(now, s, holds, ans.Outcome != request.Denied)
	}
	if ans.Outcome == request.Denied {
		return false, nil
	}
	r.noteCharges(s, replaced)
	if held, most := len(r.parts)+len(r.tickets), r.maxParts(); held > most || len(r.slots) > hold.MaxSlots {
		e.undoAll(now, r)
		return false, fmt.Errorf("%d limits apply to this request: a hold can have %d", held+len(r.slots), most)
	}
	if slices.ContainsFunc(r.tickets, func(t record.Ticket) bool { return !e.records.AdmitsHold(now, t.Rule()) }) {
		return false, e.refuseHold(now, r)
	}
	return false, nil
}

func (r *Reservation) maxParts() int {
	if r.KeepsEstimate {
		return hold.MaxParts - 1 // for hold.StaysCharged
	}
	return hold.MaxParts
}

// undoReservation returns the tokens and slots of a request whose hold cannot be made.
func (e *Engine) undoReservation(now limit.Instant, parts []hold.Part, h hold.Handle) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range h.IDs()[1:] {
		e.holds.Do(now, hold.Ask{Op: hold.Settle, Hold: id, Number: askNumber(hold.Settle, id)}, nil)
	}
	for _, p := range parts {
		e.correctLocked(now, hold.Correction{Part: hold.Part{Counter: p.Counter, Tokens: -p.Tokens}, Since: now})
	}
	e.sendHoldsLocked()
}

// RefundFinal refunds the charges of a granted reservation that no settlement changes. Call it once, if the
// hold will never reach its caller.
func (e *Engine) RefundFinal(now limit.Instant, r *Reservation) {
	e.undoReservation(now, r.final, hold.Handle{})
}

// replaced returns which charges a settlement replaces, by position in s.matched. The others are final.
func (s *scratch) replaced(req *request.Request) []bool {
	replaced, shared := make([]bool, len(s.matched)), sharesOneCost(req)
	for i := range s.matched {
		if first := int(s.results[i].first); s.reservesTokens(first) && (shared || !hasDescriptorCost(req, &s.matched[i])) {
			meter := &s.rules.snapshot.Meters[s.matched[first].Meter]
			replaced[first] = !meter.OwnCost && meter.Sharing != policy.Local
		}
	}
	return replaced
}

// reservesTokens reports whether a reservation charges tokens to the counter of a match.
func (s *scratch) reservesTokens(i int) bool {
	m := &s.matched[i]
	return s.reserves() && m.Cost >= 0 && m.Meter != match.OwnMeter && s.results[i].kind.countsTokens()
}

// noteCharges notes what an admitted request has taken, apart from its tickets.
func (r *Reservation) noteCharges(s *scratch, replaced []bool) {
	r.parts, r.limit = []hold.Part{}, s.firstLimit()
	for i, result := range s.counters {
		if !s.reservesTokens(i) || !result.admits { // a shadow limit may have denied
			continue
		}
		m := &s.matched[i]
		switch part := (hold.Part{Counter: idOf(m.Key, &s.rules.snapshot.Meters[m.Meter]), Tokens: m.Cost}); {
		case !replaced[i]:
			r.final = append(r.final, part)
		case result.rule == nil || !r.WantsTickets:
			r.parts = append(r.parts, part)
		}
	}
	for i := range s.slots {
		if c := &s.slots[i]; s.results[c.match].admits {
			r.slots = append(r.slots, c.ask.Hold.Hi)
		}
	}
}

// firstLimit returns the ID of the first limit of the request, or else of its domain, or 0.
func (s *scratch) firstLimit() uint64 {
	switch {
	case len(s.matched) > 0 && s.matched[0].Meter != match.OwnMeter:
		return s.matched[0].Limit
	case s.domain != nil && len(s.domain.Limits) > 0:
		return s.domain.Limits[0].ID
	}
	return 0
}

// sharesOneCost reports whether all descriptors have the same cost of their own. That cost is then the estimate.
// Otherwise such costs are final, because a settlement has only one number.
func sharesOneCost(req *request.Request) bool {
	return !slices.ContainsFunc(req.Descriptors, func(d request.Descriptor) bool {
		return !d.HasCost || d.Cost != req.Descriptors[0].Cost
	})
}

// hasDescriptorCost reports whether the descriptor of a match has its own cost.
func hasDescriptorCost(req *request.Request, m *match.Charge) bool {
	return m.Descriptor != match.AllDescriptors && req.Descriptors[m.Descriptor].HasCost
}

// AskHold settles or renews a hold, see hold.Node.Do.
func (e *Engine) AskHold(now limit.Instant, a hold.Ask, w hold.Waiter) hold.Result {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.protocols.start(now, hold.Version)
	a.Cost = max(0, a.Cost) // a settlement returns at most what was reserved
	result := e.holds.Do(now, a, w)
	e.correctAllLocked(now)
	e.sendHoldsLocked()
	return result
}

// sendHoldsLocked makes the driver send messages about holds.
func (e *Engine) sendHoldsLocked() {
	e.requestFlush()
	if e.holds.NeedsTick() {
		e.requestTick()
	}
}

// correctAllLocked corrects the counters of holds that have ended.
func (e *Engine) correctAllLocked(now limit.Instant) {
	for _, c := range e.holds.TakeCorrections() {
		if c.Cost > 0 {
			e.costs.observe(c.Counter.Limit, c.Cost)
		}
		e.correctLocked(now, c)
	}
}

// correctLocked charges the difference between the real cost and the reserved one.
func (e *Engine) correctLocked(now limit.Instant, c hold.Correction) {
	id, ref, ok := e.currentMeterLocked(c.Counter)
	if !ok {
		return // the limit is gone
	}
	if c.Tokens < 0 {
		c.Tokens = -e.tokenParamsLocked(ref).Refundable(-c.Tokens, c.Since, now)
	}
	if c.Tokens != 0 {
		e.adjustLocked(now, id, ref, c.Tokens, settled)
	}
}

// tokenParamsLocked returns the rate of a meter in tokens. The clients of a FairShare rate count prices, so for them it
// returns the rate of the capacity.
func (e *Engine) tokenParamsLocked(ref account.Ref) *decide.Params {
	rules := e.rules.Load()
	if m := rules.byRef[ref]; m != nil && m.Fair != nil && !m.InFlight {
		ref = rules.refs[m.TotalMeter]
	}
	params, _ := e.store.Rule(ref)
	return params
}
