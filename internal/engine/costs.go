package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/costs"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// Estimates is the key by which EstimatedCosts counts: a limit, and the reason why its real response cost was unknown.
type Estimates struct {
	Limit  uint64
	Reason EstimateReason
}

// EstimatedCosts returns how often this node has settled a response cost with an estimate, by limit and reason.
func (e Inspector) EstimatedCosts() map[Estimates]uint64 {
	all := map[Estimates]uint64{}
	for of, n := range e.costs.Estimates() {
		all[Estimates{of.Limit, EstimateReason(of.Reason)}] = n
	}
	return all
}

// Limits returns the IDs of the limits that the reservation's token hold covers. Tickets and response holds are not included.
func (r *Reservation) Limits() (ids []uint64) {
	for i := range r.grant.parts {
		ids = append(ids, r.grant.parts[i].Counter.Limit)
	}
	return ids
}

// ObserveCost adds a hold's real cost to the average cost of each given limit. The average is the estimate for later requests
// of unknown cost. Guests need this call, because normally the hold's owner updates the average, and a guest owns no holds.
func (e *Engine) ObserveCost(limits []uint64, cost limit.Amount) {
	for _, id := range limits {
		e.costs.Observe(id, cost)
	}
}

// expect gives the matches of a request with an unknown cost the average cost of their limits, unless a limit or descriptor
// has its own cost. The average is that of all clients, so it is capped at this client's burst.
func (e *core) expect(rules *ruleset.Rules, req *request.Request, matched []match.Charge) {
	for i := range matched {
		if m := &matched[i]; m.Meter != match.OwnMeter && !rules.Snapshot.Meters[m.Meter].OwnCost && !hasDescriptorCost(req, m) {
			m.Cost = min(e.costs.Of(m.Limit), max(1, m.Quota.Burst))
		}
	}
}

// EstimateReason says why a response cost is an estimate.
type EstimateReason uint8

// The reasons.
const (
	// Aborted means that the response has ended before the part that the cost reads.
	Aborted = EstimateReason(costs.Aborted)
	// Incomplete means that the response lacks the final usage, or that the caller has not sent what the cost reads.
	Incomplete = EstimateReason(costs.Incomplete)
	// Failed means that the expression has failed.
	Failed = EstimateReason(costs.Failed)
)

// String returns the reason as it appears in metrics.
func (r EstimateReason) String() string {
	return [...]string{Aborted: "aborted", Incomplete: "incomplete", Failed: "failed"}[r]
}

// ResponseCost returns the cost with which to settle a hold. The response is nil if it is unknown. The request may be nil
// unless h.ReadsRequest. If the real cost is unknown, the result is at least the reserved estimate, so that aborting is
// never free. A front end that has seen both bodies has a better estimate, which may be lower.
func (e *Engine) ResponseCost(h *ResponseHold, req *request.Request, resp *request.Response) limit.Amount {
	if h.isWaived {
		return 0
	}
	cost := e.costOf(h, req, resp)
	if !h.countedAsOne {
		return cost
	}
	// The statistics have counted one token so far. Add the rest, up to the estimate. The settlement adds whatever exceeds the
	// estimate.
	if ref, ok := e.store.Ref(h.LimitID, 0); ok {
		e.store.TallyCall(ref, true, min(cost, h.Estimate)-1, false)
	}
	return cost
}

// costOf returns the cost of a response, and notes if the expression has no price for it.
func (e *core) costOf(h *ResponseHold, req *request.Request, resp *request.Response) limit.Amount {
	o := e.costs.Settle(h.LimitID, h.formula(), h.Estimate, req, resp)
	if o.Unpriced {
		e.noteUnpriced(h, resp)
	}
	return o.Cost
}

// OnUnpriced sets the function that is called for each response whose usage makes the cost of a limit fail. Set it before the
// first request.
func (e Inspector) OnUnpriced(note func(q *request.Quota, model string)) { e.onUnpriced = note }

func (e *core) noteUnpriced(h *ResponseHold, resp *request.Response) {
	e.failed.Add(1)
	if e.onUnpriced != nil {
		e.onUnpriced(h.Limit.Quota, resp.Usage.Model)
	}
}
