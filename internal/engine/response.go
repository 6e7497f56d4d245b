package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/costs"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A response cost is a cost expression that reads the response. A check cannot know it, so it only asks whether a token
// is left. A reservation charges an estimate, in a hold that this limit shares with no other: a ticket, or a hold of
// package hold if the limit has no records. The estimate stays charged if that hold expires. If the request alone decides
// the cost, it is final.

// ResponseHold is the hold of one counter whose limit has a response cost.
type ResponseHold struct {
	ID       hold.ID // of the hold, or of the ticket
	LimitID  uint64
	Estimate limit.Amount

	// Limit is the limit as it was at the time of the reservation, so a later policy does not change what the request costs.
	Limit *policy.CompiledLimit

	// Descriptor is the position of the request's descriptor that matched, or match.AllDescriptors.
	Descriptor int

	// IsTicket means that the hold is among Reservation.Tickets.
	IsTicket bool

	charge charge  // zero in a hold from a handle
	payers *payers // nil in a hold from a handle, and unless the client has both a quota and credits

	// countedAsOne means that the usage statistics have counted one token instead of the estimate, which is usually far above
	// the real cost. The settlement adds the rest.
	countedAsOne bool

	isWaived bool // the trial of the limit has denied the request after all, so the response costs it nothing

	hasQueue  bool          // the limit has a queue, so the real cost updates the client's highest recent cost
	revisedAt limit.Instant // 0 unless Revise has replaced the Estimate
}

func (h *ResponseHold) formula() costs.Formula {
	return costs.Formula{Limit: h.Limit, Descriptor: h.Descriptor}
}

// ReadsRequest reports whether the hold's cost depends on the request as well as the response.
func (h *ResponseHold) ReadsRequest() bool { return h.formula().ReadsRequest() }

// ResponseHolds returns the holds of the limits with a response cost.
func (r *Reservation) ResponseHolds() []ResponseHold { return r.grant.responses }

// HasResponseCosts reports whether a limit has a response cost. Then a caller that sees the response should use Reserve.
func (e *Engine) HasResponseCosts() bool { return e.costs.FromResponses() }

// awaitsResponse reports whether a counter or a bill needs the response for the cost of a match.
func (s *scratch) awaitsResponse(m *match.Charge) bool {
	return m.Awaited && !m.Deny && (!m.Unlimited || s.rules.BillRule(m) != nil)
}

// retryWhileHeld is when a client should try again if other requests hold its last tokens. Those requests may be settled for less,
// or an Exact limit may still deny them.
const retryWhileHeld = limit.Second

// shortenRetries tells a client if a limit denies it only because of open holds, and that it should retry soon. Their settlements
// may free tokens long before the refill does.
func (e *core) shortenRetries(now limit.Instant, s *scratch) {
	for i, r := range s.counters {
		m := &s.matched[i]
		if r.admits || r.rule == nil || r.banLeft > 0 || r.unavailable || m.Cost > m.Quota.Burst {
			continue
		}
		b := e.records.Balance(now, m.Key, r.rule)
		// After a short ban, the tokens may simply not be back yet. A client that retried too early would be banned again.
		ban := s.rules.Bans[m.Limit]
		mayFollowBan := ban != nil && ban.Params.Per() <= r.rule.Params.Period()
		mayHaveHolds := b.Held != 0 || s.reservesFor(m) && (r.rejected || r.kind == ruleset.Exact && !mayFollowBan)
		if deniesWithoutHolds(m, b) || !mayHaveHolds {
			continue
		}
		r.onlyHeld = b.Held != 0 || r.rejected
		if r.reading.RetryAfter <= retryWhileHeld {
			continue
		}
		r.reading.RetryAfter = retryWhileHeld
		if r.kind == ruleset.Exact { // this node may lack entries, so it asks the owner for them
			e.records.Take(now, &record.Charge{Key: m.Key, Rule: r.rule})
		}
	}
}

// deniesWithoutHolds reports whether a match would lack tokens even if all open holds were settled for nothing.
func deniesWithoutHolds(m *match.Charge, b record.Balance) bool {
	needed := max(1, m.Cost)
	if m.Awaited {
		needed = 1
	}
	return b.Used.Add(needed) > m.Quota.Burst
}

// noteResponseHold adds a ResponseHold to r for a match with a response cost. The hold uses the ticket's ID, or a new ID if
// ticket is nil.
func (r *Reservation) noteResponseHold(s *scratch, m *match.Charge, ticket *record.Ticket) {
	h := ResponseHold{LimitID: m.Limit, Estimate: m.Cost, Limit: limitFor(s.limitOf(m), m), Descriptor: m.Descriptor, charge: s.chargeOf(m)}
	h.hasQueue = hasQueue(s, m)
	switch {
	case ticket != nil && ticket.Rule().OnlyBills():
		h.ID = hold.ID(ticket.ID())
		h.IsTicket = true
		h.charge = billCharge(m)
	case ticket != nil:
		h.ID = hold.ID(ticket.ID())
		h.IsTicket = true
		h.countedAsOne = s.expects(m)
		if a := ticket.Alternative; a != nil {
			h.payers = newPayers(ticket.Payer(), a.Payer)
		}
	default:
		h.ID = hold.ID{Hi: r.Hold.Hi + 1 + uint64(len(r.grant.responses)), Lo: r.Hold.Lo}
	}
	r.grant.responses = append(r.grant.responses, h)
}
