package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// A response cost is a cost expression that reads the response. A check cannot know it, so it only asks whether a token
// is left. A reservation charges an estimate, in a hold that this limit shares with no other: a ticket, or a hold of
// package hold if the limit has no records. The estimate stays charged if that hold expires.

// ResponseHold is the hold of one counter whose limit has a response cost.
type ResponseHold struct {
	ID       hold.ID // of the hold, or of the ticket
	LimitID  uint64
	Estimate limit.Amount

	// Limit is that of the reservation, so a later policy does not change what the request costs.
	Limit *policy.CompiledLimit

	// Descriptor is as in match.Charge.
	Descriptor int

	// IsTicket means that the hold is among Reservation.Tickets.
	IsTicket bool

	part hold.Part // zero for a ticket
}

// ReadsRequest reports whether the cost reads the request too.
func (h *ResponseHold) ReadsRequest() bool {
	reads := h.Limit.ResponseCost.Reads()
	return reads.HTTP || reads.Descriptor
}

// ResponseHolds returns the holds of the limits with a response cost.
func (r *Reservation) ResponseHolds() []ResponseHold { return r.responses }

// HasResponseCosts reports whether a limit has a response cost. Then a caller that sees the response should use Reserve.
func (e *Engine) HasResponseCosts() bool { return e.costs.fromResponses.Load() }

// meterOf returns the meter of a match, or nil if it has none in the snapshot.
func (s *scratch) meterOf(m *match.Charge) *policy.Meter {
	if m.Meter == match.OwnMeter || m.Deny || m.Unlimited {
		return nil
	}
	return &s.rules.snapshot.Meters[m.Meter]
}

// hasResponseCost reports whether the response decides the cost of a match. The cost of a descriptor takes precedence,
// because the caller means it for the limits of that descriptor. The cost of the call is for limits without an expression.
func (s *scratch) hasResponseCost(req *request.Request, m *match.Charge) bool {
	meter := s.meterOf(m)
	return meter != nil && meter.ResponseCost && !hasDescriptorCost(req, m)
}

// isEstimate reports whether the cost of a match is the estimate of a response cost.
func (s *scratch) isEstimate(m *match.Charge) bool {
	meter := s.meterOf(m)
	return meter != nil && meter.ResponseCost && s.hold != hold.ID{}
}

// clearResponseCosts makes the limits with a response cost only ask whether a token is left.
func (e *Engine) clearResponseCosts(s *scratch, req *request.Request) {
	for i := 0; e.HasResponseCosts() && i < len(s.matched); i++ {
		if m := &s.matched[i]; s.hasResponseCost(req, m) {
			m.Cost = 0
		}
	}
}

// estimateResponseCosts gives each match with a response cost its estimate. It returns which matches have one, by position
// in s.matched, or nil if none has.
//
// The estimate is the average of the limit, but at most what the client has left. So one token is enough to be admitted.
func (e *Engine) estimateResponseCosts(now limit.Instant, s *scratch, req *request.Request) (estimated []bool) {
	for i := 0; e.HasResponseCosts() && i < len(s.matched); i++ {
		m := &s.matched[i]
		if !s.hasResponseCost(req, m) {
			continue
		}
		if estimated == nil {
			estimated = make([]bool, len(s.matched))
		}
		if estimated[i], m.Cost = true, e.costs.of(m.Limit); m.Cost > 1 {
			m.Cost = min(m.Cost, max(1, e.tokensLeft(now, s.rules, m)))
		}
	}
	return estimated
}

// tokensLeft returns what the client of a match has left, as far as this node knows. If the owner of an Exact counter
// has less, its answer lowers the result for the next attempt.
func (e *Engine) tokensLeft(now limit.Instant, rules *ruleset, m *match.Charge) limit.Amount {
	switch meter, kind := &rules.snapshot.Meters[m.Meter], rules.kinds[m.Meter]; {
	case meter.Fair != nil:
		return m.Quota.Burst
	case kind == exact:
		c := leaseCharge(m.Key, meter, 0)
		c.Rule = rules.recordRules[m.Meter]
		e.lease.Look(now, &c)
		return c.Reading.Remaining
	case kind == recorded:
		c := record.Charge{Key: m.Key, Rule: rules.recordRules[m.Meter]}
		e.records.Peek(now, &c)
		return c.Reading.Remaining
	}
	c := []account.Charge{{Key: m.Key, Meter: rules.refs[m.Meter]}}
	e.store.Ask(now, c)
	return c[0].Reading.Remaining
}

// reserveCharge makes the charge of a counter a reservation, even if the other charges of the request are final.
func (s *scratch) reserveCharge(r *result) {
	switch r.kind {
	case exact:
		s.exact[r.index].Reserve = true
	case recorded:
		s.recorded[r.index].Reserve = true
	default:
		s.charges[r.index].Work = account.Reserved
	}
}

// noteResponseHold notes the hold of a match with a response cost. Ticket is nil if the limit has no records.
func (r *Reservation) noteResponseHold(s *scratch, m *match.Charge, ticket *record.Ticket) {
	at := slices.IndexFunc(s.domain.Limits, func(l *policy.CompiledLimit) bool { return l.ID == m.Limit })
	h := ResponseHold{LimitID: m.Limit, Estimate: m.Cost, Limit: s.domain.Limits[at], Descriptor: m.Descriptor}
	if ticket != nil {
		h.ID, h.IsTicket = hold.ID(ticket.ID()), true
	} else {
		h.ID, h.part = hold.ID{Hi: r.Hold.Hi + 1 + uint64(len(r.responses)), Lo: r.Hold.Lo}, s.partOf(m)
	}
	r.responses = append(r.responses, h)
}
