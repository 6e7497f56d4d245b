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

const statusOK = 200

// EstimateReason says why a response cost is an estimate.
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
// unless h.ReadsRequest. If the real cost is unknown, the result is at least the reserved estimate, so that aborting is
// never free. A front end that has seen both bodies has a better estimate, which may be lower.
func (e *Engine) ResponseCost(h *ResponseHold, req *request.Request, resp *request.Response) limit.Amount {
	cost := e.costOrEstimate(h, req, resp)
	if !h.untallied {
		return cost
	}
	if ref, ok := e.store.Ref(h.LimitID, 0); ok { // the settlement tallies what is above the estimate
		e.store.TallyCall(ref, true, min(cost, h.Estimate)-1, false)
	}
	return cost
}

func (e *Engine) costOrEstimate(h *ResponseHold, req *request.Request, resp *request.Response) limit.Amount {
	cost, reason := h.cost(req, resp)
	if reason == costIsKnown {
		return cost
	}
	e.costs.countEstimate(h.LimitID, reason)
	if resp != nil && resp.Usage.Estimated && h.Limit.Needs.Usage != "" && (req != nil || !h.ReadsRequest()) {
		served := *resp
		if served.Status == 0 || served.Aborted && served.Status >= minErrorStatus { // the status is unknown, or that of the proxy
			served.Status = statusOK
		}
		if estimate, err := h.evaluate(req, &served); err == nil {
			return max(1, estimate)
		}
	}
	return max(cost, h.Estimate)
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
	idle := !resp.Usage.Seen && (resp.Usage.Final || resp.Status >= minErrorStatus && !resp.Aborted) // a model has done no work
	switch {
	case resp.NeverSent && (resp.Status == 0 || !reads.Response), idle && !reads.Response:
		return 0, costIsKnown
	case resp.Status == 0 && reads.Response:
		return 0, unfinished
	}
	cost, err := h.evaluate(req, resp)
	switch {
	case resp.NeverSent:
		return cost, costIsKnown
	case resp.Aborted && h.Limit.Needs.Trailers && resp.Trailers == nil, reads.Usage && !resp.Usage.Final && !idle:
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
