package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// holdPlan says what a reservation keeps of the charge of one counter. With the zero value, the charge is final.
type holdPlan struct {
	replaced bool // a settlement replaces the charge
	response bool // it does so with the response cost of the limit
}

// planHolds returns the plans of a reservation, by position in s.Matched, and notes its tickets in the results. Estimates
// is the result of estimateResponseCosts.
func (s *scratch) planHolds(now limit.Instant, req *request.Request, r *Reservation, estimates bool) []holdPlan {
	plans, shared := make([]holdPlan, len(s.Matched)), sharesOneCost(req)
	for i := range s.Matched {
		first := int(s.Results[i].First)
		if !s.chargesTokens(first) && !s.billsUnlimited(first) {
			continue
		}
		p, meter := &plans[first], &s.Rules.Snapshot.Meters[s.Matched[first].Meter]
		switch {
		case estimates && s.awaitsResponse(&s.Matched[i]):
			p.replaced, p.response = true, true
		case s.Matched[i].ResponseCost: // the request has decided it
		case s.Reserves() && (shared || !hasDescriptorCost(req, &s.Matched[i])):
			p.replaced = (!meter.OwnCost || meter.ResponseCost) && meter.Sharing != policy.Local
		}
	}
	for i, result := range s.Counters {
		p := &plans[i]
		if result.BillsHold = r.WantsTickets && p.replaced && result.Bill != nil; !r.WantsTickets || !p.replaced || result.Rule == nil {
			continue
		}
		result.Hold = &record.Hold{Deadline: now.Add(r.Timeout), Keeps: r.KeepsEstimate || p.response}
	}
	return plans
}

// chargesTokens reports whether a match charges tokens to the counter of a limit in the snapshot.
func (s *scratch) chargesTokens(i int) bool {
	m := &s.Matched[i]
	return m.Cost >= 0 && m.Meter != match.OwnMeter && s.Results[i].Kind.CountsTokens()
}

// dropHolds ends the holds of a denied request. Only shadow limits still have some. Their tokens stay charged, except for
// a response cost: there will be no response.
func (e *Engine) dropHolds(now limit.Instant, s *scratch, plans []holdPlan) {
	for i, p := range plans {
		m, result := &s.Matched[i], &s.Results[i]
		if result.BillsHold && result.Admits && m.Quota.Shadow && !p.response {
			e.records.Bill(now, m.Key, result.Bill, m.Cost)
		}
		switch {
		case !p.replaced || !result.Admits || m.Unlimited:
		case !p.response:
			e.records.Release(now, result.Hold, m.Cost)
		case result.Hold != nil:
			e.records.Release(now, result.Hold, 0)
		case m.Quota.Shadow:
			e.undoReservation(now, []hold.Part{s.partOf(m)}, hold.Handle{})
		}
	}
}

// noteCharges notes in a reservation what its admitted request has taken.
func (e *Engine) noteCharges(now limit.Instant, s *scratch, req *request.Request, r *Reservation, plans []holdPlan) {
	r.parts, r.limit = []hold.Part{}, s.firstLimit()
	undoable := s.Reserves() || r.Stage.defers() || slices.ContainsFunc(plans, func(p holdPlan) bool { return p.response })
	for i, p := range plans {
		m, result := &s.Matched[i], &s.Results[i]
		switch {
		case int(result.First) != i || !s.chargesTokens(i) || !result.Admits: // a shadow limit may have denied
		case result.Hold != nil:
			if result.Hold.Ticket == nil { // the estimate is 0
				e.records.Reserve(now, m.Key, result.Rule, 0, result.Hold)
			}
			e.reserveRest(now, s, m, req, result.Hold.Ticket)
			if r.tickets = append(r.tickets, *result.Hold.Ticket); p.response {
				r.noteResponseHold(s, m, result.Hold.Ticket)
			}
		case p.response && r.WantsTickets:
			r.noteResponseHold(s, m, nil)
		case p.replaced:
			r.parts = append(r.parts, s.partOf(m))
		case r.Stage.defers() && s.CountsAfterDenial(m):
		case undoable:
			r.final = append(r.final, s.partOf(m))
		}
	}
	e.noteBills(now, s, r, plans, undoable)
	r.slots = s.AppendSlots(r.slots)
}

// partOf returns the charge of a match.
func (s *scratch) partOf(m *match.Charge) hold.Part {
	if m.Unlimited {
		return backend.BillPart(m)
	}
	return hold.Part{Counter: meters.IDOf(m.Key, s.MeterOf(m)), Tokens: m.Cost}
}

// takesSlots reports whether a limit on requests in flight applies.
func (s *scratch) takesSlots() bool {
	for i := range s.Matched {
		if s.Matched[i].Quota.InFlight {
			return true
		}
	}
	return false
}

// firstLimit returns the ID of the first limit of the request, or else of its domain, or 0.
func (s *scratch) firstLimit() uint64 {
	switch {
	case len(s.Matched) > 0 && s.Matched[0].Meter != match.OwnMeter:
		return s.Matched[0].Limit
	case s.Domain != nil && len(s.Domain.Limits) > 0:
		return s.Domain.Limits[0].ID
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
