package engine

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// minErrorStatus is the lowest HTTP status that is no success.
const minErrorStatus = 300

// EstimateReason says why a response cost is at least its estimate.
type EstimateReason uint8

// The reasons.
const (
	costIsKnown EstimateReason = iota

	// Aborted means that the response has ended before the part that the cost reads.
	Aborted
	// Incomplete means that the response lacks the final usage, or that the caller has not sent what the cost reads.
	Incomplete
	// Failed means that the expression has failed.
	Failed
)

// String returns the reason as it appears in metrics.
func (r EstimateReason) String() string {
	return [...]string{Aborted: "aborted", Incomplete: "incomplete", Failed: "failed"}[r]
}

// ResponseCost returns the cost with which to settle a hold. The response is nil if it is unknown. The request may be nil
// unless h.ReadsRequest. If the real cost is unknown, the result is at least the estimate, so that aborting is never free.
func (e *Engine) ResponseCost(h *ResponseHold, req *request.Request, resp *request.Response) limit.Amount {
	cost, reason := h.cost(req, resp)
	if reason != costIsKnown {
		cost = max(cost, h.Estimate)
		e.costs.countEstimate(h.LimitID, reason)
	}
	return cost
}

// cost returns what the response shows of the cost, and why the real cost may be higher.
func (h *ResponseHold) cost(req *request.Request, resp *request.Response) (limit.Amount, EstimateReason) {
	if resp == nil || req == nil && h.ReadsRequest() {
		return 0, Incomplete
	}
	reads, unfinished := h.Limit.ResponseCost.Reads(), Incomplete
	if resp.Aborted {
		unfinished = Aborted
	}
	rejected := resp.Status >= minErrorStatus && !resp.Usage.Seen && !resp.Aborted // so a model has done no work
	switch {
	case resp.NeverSent && (resp.Status == 0 || !reads.Response), rejected && !reads.Response:
		return 0, costIsKnown
	case resp.Status == 0 && reads.Response:
		return 0, unfinished
	}
	cost, err := h.evaluate(req, resp)
	switch {
	case resp.NeverSent:
		return cost, costIsKnown
	case resp.Aborted && h.Limit.Needs.Trailers && resp.Trailers == nil, reads.Usage && !resp.Usage.Final && !rejected:
		return cost, unfinished
	case err != nil:
		return 0, Failed
	}
	return cost, costIsKnown
}

// evaluate returns the value of the cost expression, or 0 with an error.
func (h *ResponseHold) evaluate(req *request.Request, resp *request.Response) (limit.Amount, error) {
	in := expression.Input{Response: resp}
	if req != nil {
		in.HTTP = req.HTTP
		if h.Descriptor != match.AllDescriptors && h.Descriptor < len(req.Descriptors) {
			in.Descriptor = &req.Descriptors[h.Descriptor]
		}
	}
	cost, err := h.Limit.ResponseCost.Tokens(&in)
	if err != nil {
		return 0, err
	}
	return min(limit.Amount(cost), decide.MaxFixedRequests), nil
}
