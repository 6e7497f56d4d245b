package costs

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/policy/pricelist"
	"github.com/sluice-dev/sluice/internal/request"
)

// minErrorStatus is the lowest HTTP status that is not a success.
const minErrorStatus = 300

const statusOK = 200

// Reason says why a response cost is an estimate. Package engine exports the values.
type Reason uint8

// The reasons.
const (
	Known      Reason = iota // it is not an estimate
	Aborted                  // the response has ended before the part that the cost reads
	Incomplete               // the response lacks the final usage, or the caller has not sent what the cost reads
	Failed                   // the expression has failed
)

// Formula is the response cost of a limit, for one of its counters.
type Formula struct {
	Limit      *policy.CompiledLimit
	Descriptor int // as in match.Charge
}

// ReadsRequest reports whether the cost reads the request too.
func (f Formula) ReadsRequest() bool {
	reads := f.Limit.ResponseCost.Reads()
	return reads.HTTP || reads.Descriptor
}

// Expected returns the cost of the usage that a request states.
func (f Formula) Expected(req *request.Request, usage *request.Usage) limit.Amount {
	if p := f.priceOfStated(req, usage); !p.failed {
		return p.cost
	}
	return limit.Amount(usage.Total()) // the cost may need a header of the response
}

// LacksPrice reports whether a cost fails for the usage that a request states, although it needs nothing else of the response.
// A usage without a model lacks a price only if the cost fails for all models, because its response may name one.
func (f Formula) LacksPrice(req *request.Request, usage *request.Usage) bool {
	if reads := f.Limit.ResponseCost.Reads(); !reads.Usage || reads.Response {
		return false
	}
	p := f.priceOfStated(req, usage)
	return p.failed || p.ofOtherModel && usage.Model != ""
}

func (f Formula) priceOfStated(req *request.Request, usage *request.Usage) price {
	return f.price(req, &request.Response{Status: statusOK, Usage: *usage, RequestedModel: usage.Model})
}

// Outcome is what a response shows of its cost.
type Outcome struct {
	Cost   limit.Amount
	Reason Reason // why the real cost may be higher

	// Unpriced means that the expression has failed for the usage. Unless Reason is Failed, another model's price applies.
	Unpriced bool
}

// Settle returns the cost of a response. If that is unknown, it returns at least the reserved tokens, or the estimate of a
// front end that has seen both bodies.
func (c *Averages) Settle(limitID uint64, f Formula, reserved limit.Amount, req *request.Request, resp *request.Response) Outcome {
	o := f.Of(req, resp)
	if o.Reason == Known {
		return o
	}
	c.countEstimate(limitID, o.Reason)
	o.Cost = max(o.Cost, reserved)
	hasUsageEstimate := resp != nil && resp.Usage.Estimated && f.Limit.Needs.Usage != ""
	if hasUsageEstimate && !f.lacksRequest(req) {
		served := *resp
		statusIsUnknown := served.Status == 0
		statusIsFromProxy := served.Aborted && served.Status >= minErrorStatus
		if statusIsUnknown || statusIsFromProxy {
			served.Status = statusOK
		}
		if p := f.price(req, &served); !p.failed {
			o.Cost = max(1, p.cost)
			o.Unpriced = p.ofOtherModel
		}
	}
	return o
}

// Of returns what the response shows of the cost.
func (f Formula) Of(req *request.Request, resp *request.Response) Outcome {
	if resp == nil || f.lacksRequest(req) {
		return Outcome{Reason: Incomplete}
	}
	reads := f.Limit.ResponseCost.Reads()
	unfinished := Incomplete
	if resp.Aborted {
		unfinished = Aborted
	}
	backendRefused := resp.Status >= minErrorStatus && !resp.Aborted
	idle := !resp.Usage.Seen && (resp.Usage.Final || backendRefused) // a model has done no work
	switch {
	case resp.NeverSent && (resp.Status == 0 || !reads.Response), idle && !reads.Response:
		return Outcome{}
	case resp.Status == 0 && reads.Response:
		return Outcome{Reason: unfinished}
	}
	p := f.price(req, resp)
	o := Outcome{Cost: p.cost, Unpriced: p.ofOtherModel && resp.Usage.Total() > 0}
	switch {
	case resp.NeverSent:
	case resp.Aborted && f.Limit.Needs.Trailers && resp.Trailers == nil, reads.Usage && !resp.Usage.Final && !idle:
		o.Reason = unfinished
	case p.failed:
		o.Reason = Failed
		o.Unpriced = !reads.Response
	}
	return o
}

// price is the value of a cost for a response. The cost is 0 if the expression has failed for all models.
type price struct {
	cost         limit.Amount
	ofOtherModel bool
	failed       bool
}

// price evaluates the cost. Servers answer with names that a map of prices may lack, such as a dated one. So if the expression
// fails, the requested model sets the price. If that has none either, the response's name without its date does, or else the most
// expensive model in the expression. usage.price never fails, so pricelist.List.Cost chooses its model.
func (f Formula) price(req *request.Request, resp *request.Response) price {
	cost, err := f.evaluate(req, resp)
	if err == nil {
		return price{cost: cost}
	}
	listed := f.Limit.ResponseCost.Models()
	if !f.highestPrice(req, resp, resp.RequestedModel).failed {
		// Some servers ignore the model of a request, so a client could name a cheaper one than it gets.
		return f.highestPrice(req, resp, resp.RequestedModel, longestIn(resp.Usage.Model, listed))
	}
	if undated := f.highestPrice(req, resp, pricelist.Undated(resp.Usage.Model)); !undated.failed {
		return undated
	}
	return f.highestPrice(req, resp, listed...)
}

// highestPrice returns the most that a response would cost from one of some models. It skips empty names.
func (f Formula) highestPrice(req *request.Request, resp *request.Response, models ...string) price {
	highest := price{failed: true}
	other := *resp
	for _, other.Usage.Model = range models {
		if cost, err := f.evaluate(req, &other); err == nil && other.Usage.Model != "" {
			highest = price{cost: max(highest.cost, cost), ofOtherModel: true}
		}
	}
	return highest
}

// longestIn returns the longest of some models that a name contains in any case, or "".
func longestIn(name string, models []string) (longest string) {
	for _, model := range models {
		if len(model) > len(longest) && strings.Contains(strings.ToLower(name), strings.ToLower(model)) {
			longest = model
		}
	}
	return longest
}

// lacksRequest reports whether the cost depends on a request that is not available.
func (f Formula) lacksRequest(req *request.Request) bool { return req == nil && f.ReadsRequest() }

// evaluate returns the value of the cost expression, or 0 with an error.
func (f Formula) evaluate(req *request.Request, resp *request.Response) (limit.Amount, error) {
	in := expression.Input{Response: resp}
	if req != nil {
		in.HTTP = req.HTTP
		if f.Descriptor != match.AllDescriptors && f.Descriptor < len(req.Descriptors) {
			in.Descriptor = &req.Descriptors[f.Descriptor]
		}
	}
	cost, err := match.ResponseCost(f.Limit, &in)
	if err != nil {
		return 0, err
	}
	return min(limit.Amount(cost), decide.MaxFixedRequests), nil
}
