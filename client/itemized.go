package client

import (
	"context"
	"net/http"
	"slices"
	"strings"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Settlement gives each limit of a hold its own cost. A limit takes the first of these that it gets: its entry in Costs, the
// value of its cost expression for Response and Usage, and Cost. Otherwise it keeps its estimate.
type Settlement struct {
	Costs    map[string]int64 // by policy/limit
	Response *Response
	Usage    *Usage
	Cost     *int64 // as in Hold.Settle
}

// Response is what cost expressions read as response.*.
type Response struct {
	Status            int // may be 0 if Aborted is set
	Headers, Trailers http.Header

	// Aborted means that the response has not reached its end. A cost that is unknown then is at least the estimate.
	// Without a Status, a limit with inFlight.keepAbandoned also keeps the slot.
	Aborted bool
}

// Usage is what cost expressions read as usage.*, in tokens of a language model.
type Usage struct {
	Input                   int64 // without CachedInput and CacheWrite
	CachedInput, CacheWrite int64
	Output                  int64
	Model                   string
}

// SettleItemized is Settle with a cost for each limit. After an error the hold is still open, but no longer renewed. The code
// is InvalidArgument for an unknown limit in Costs.
func (h *Hold) SettleItemized(ctx context.Context, in Settlement) error {
	itemized := &limitsv1.ItemizedSettlement{Costs: map[string]int64{}, Usage: in.Usage.message()}
	for name, cost := range in.Costs {
		itemized.Costs[valid(name)] = cost
	}
	if in.Response != nil {
		itemized.Response = in.Response.message(allNames, allNames)
	}
	if in.Response != nil || in.Usage != nil {
		itemized.Request = h.request
	}
	cost := Unknown
	if in.Cost != nil {
		itemized.Cost = new(*in.Cost)
		if *in.Cost > 0 {
			cost = *in.Cost // for settler.reserve
		}
	}
	s := h.settlement(cost)
	if s != nil {
		s.itemized = itemized
	}
	return h.deliver(ctx, s)
}

var allNames = &limitsv1.Names{All: true}

// message returns the response with some of its headers and trailers.
func (r *Response) message(headers, trailers *limitsv1.Names) *limitsv1.Response {
	return &limitsv1.Response{Status: int32(r.Status), Headers: selected(r.Headers, headers), Trailers: selected(r.Trailers, trailers), Aborted: r.Aborted}
}

// selected returns the first value of each header that names lists. Names may be nil.
func selected(all http.Header, names *limitsv1.Names) map[string]string {
	out := map[string]string{}
	for name, values := range all {
		name = strings.ToLower(strings.TrimPrefix(name, http.TrailerPrefix))
		if len(values) > 0 && (names.GetAll() || slices.Contains(names.GetNames(), name)) {
			out[valid(name)] = valid(values[0])
		}
	}
	return out
}

// message returns nil for nil.
func (u *Usage) message() *limitsv1.Usage {
	if u == nil {
		return nil
	}
	return &limitsv1.Usage{Input: u.Input, CachedInput: u.CachedInput, CacheWrite: u.CacheWrite, Output: u.Output, Model: valid(u.Model)}
}
