package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// holdPlan says what a reservation keeps of the charge of one counter. With the zero value, the charge is final.
type holdPlan struct {
	replaced bool // a settlement replaces the charge
	response bool // it does so with the response cost of the limit
}

// holdPlanner works out which charges of one reservation are estimates that a settlement will replace, and which are final.
type holdPlanner struct {
	request     *request.Request
	reservation *Reservation
	estimates   bool // some limit reserves an estimate of its response cost

	plans []holdPlan // by position in decision.matched
}

// plan works out which of a reservation's charges are final, and which are estimates that a settlement will replace, and notes
// that in h.plans. If the reservation wants tickets, it tells the backends to issue one for each estimate on a counter with a
// record.
func (h *holdPlanner) plan(now limit.Instant, s *scratch) {
	r := h.reservation
	h.plans = make([]holdPlan, len(s.matched))
	shared := sharesOneCost(h.request)
	for i := range s.matched {
		first := int(s.results[i].first)
		if !s.chargesTokens(first) && !s.billsUnlimited(first) {
			continue
		}
		p := &h.plans[first]
		meter := &s.rules.Snapshot.Meters[s.matched[first].Meter]
		switch {
		case h.estimates && s.awaitsResponse(&s.matched[i]):
			p.replaced = true
			p.response = true
		case s.matched[i].ResponseCost: // the request alone determines this response cost, so the charge is final
		case s.reserves() && (shared || !hasDescriptorCost(h.request, &s.matched[i])):
			p.replaced = (!meter.OwnCost || meter.ResponseCost) && meter.Sharing != policy.Local
		}
	}
	for i, result := range s.counters {
		p := &h.plans[i]
		result.billsHold = r.WantsTickets && p.replaced && result.bill != nil
		if !r.WantsTickets || !p.replaced || result.rule == nil {
			continue
		}
		result.hold = &record.Hold{Deadline: now.Add(r.Timeout), Keeps: r.KeepsEstimate || p.response}
	}
}

// chargesTokens reports whether match i charges tokens to a counter of a policy's limit. It is false for refunds, slots and
// limits that the caller sent.
func (s *scratch) chargesTokens(i int) bool {
	m := &s.matched[i]
	return m.Cost >= 0 && m.Meter != match.OwnMeter && s.results[i].kind.CountsTokens()
}

// dropHolds ends the holds that paused limits have taken for a denied request. The tokens stay charged, except that estimates
// of response costs are refunded, because there will be no response.
func (e *core) dropHolds(now limit.Instant, s *scratch, plans []holdPlan) {
	for i, p := range plans {
		m := &s.matched[i]
		result := &s.results[i]
		if result.billsHold && result.admits && decidesAlone(m.Quota) && !p.response {
			e.records.Bill(now, m.Key, result.bill, m.Cost)
		}
		switch {
		case !p.replaced || !result.admits || m.Unlimited:
		case !p.response:
			e.records.Release(now, result.hold, m.Cost)
		case result.hold != nil:
			e.records.Release(now, result.hold, 0)
		case decidesAlone(m.Quota):
			e.undoReservation(now, []charge{s.chargeOf(m)}, hold.Handle{})
		}
	}
}

// noteCharges marks a reservation as admitted, and stores in r.grant what is needed to settle or undo it: its tickets,
// response holds, reserved tokens, final charges and slots.
func (e *core) noteCharges(now limit.Instant, s *scratch, req *request.Request, r *Reservation, plans []holdPlan) {
	r.state = reservationAdmitted
	r.grant.limit = s.firstLimit()
	undoable := s.reserves() || r.Stage.defers() || slices.ContainsFunc(plans, func(p holdPlan) bool { return p.response })
	for i, p := range plans {
		m := &s.matched[i]
		result := &s.results[i]
		switch {
		case int(result.first) != i || !s.chargesTokens(i) || !result.admits || !s.stands(m, true): // a shadow limit may have denied
		case result.hold != nil:
			if result.hold.Ticket == nil { // the estimate is 0
				e.records.Reserve(now, m.Key, result.rule, 0, result.hold)
			}
			if other, exists := otherPayerOf(m, result); exists {
				result.hold.Ticket.Alternative = &record.Alternative{Payer: other, Granted: result.hold.Ticket.Estimate()}
			}
			e.reserveRest(now, s, m, req, result.hold.Ticket)
			r.grant.tickets = append(r.grant.tickets, *result.hold.Ticket)
			if p.response {
				r.noteResponseHold(s, m, result.hold.Ticket)
			}
		case result.forgiven: // a settlement would refund tokens that the owner has not charged
		case p.response && r.WantsTickets:
			r.noteResponseHold(s, m, nil)
		case p.replaced:
			r.grant.parts = append(r.grant.parts, s.chargeOf(m).Part)
		case r.Stage.defers() && s.countsAfterDenial(m):
		case undoable:
			r.grant.final = append(r.grant.final, s.chargeOf(m))
		}
	}
	e.noteBills(now, s, r, plans, undoable)
	r.grant.slots = s.appendSlots(r.grant.slots)
}

// takesSlots reports whether a limit on requests in flight applies.
func (s *scratch) takesSlots() bool {
	for i := range s.matched {
		if s.matched[i].Quota.InFlight {
			return true
		}
	}
	return false
}

// firstLimit returns the ID of the limit whose memory quota pays for a hold that has charged no counter. That is the request's
// first matched limit if it comes from a policy, or else the first limit of its domain. It returns 0 if there is neither.
func (s *scratch) firstLimit() uint64 {
	switch {
	case len(s.matched) > 0 && s.matched[0].Meter != match.OwnMeter:
		return s.matched[0].Limit
	case s.domain != nil && len(s.domain.Limits) > 0:
		return s.domain.Limits[0].ID
	}
	return 0
}

// sharesOneCost reports whether every descriptor sets a cost, and all these costs are equal. Only then can a settlement, which
// has a single number, replace them. Otherwise the descriptors' costs stay charged as they are.
func sharesOneCost(req *request.Request) bool {
	return !slices.ContainsFunc(req.Descriptors, func(d request.Descriptor) bool {
		return !d.HasCost || d.Cost != req.Descriptors[0].Cost
	})
}

// hasDescriptorCost reports whether the descriptor of a match has its own cost.
func hasDescriptorCost(req *request.Request, m *match.Charge) bool {
	return m.Descriptor != match.AllDescriptors && req.Descriptors[m.Descriptor].HasCost
}
