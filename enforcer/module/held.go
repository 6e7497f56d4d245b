package main

import (
	"math"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	core "github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/request"
)

// held is what a request has until it ends.
type held struct {
	*node.Held
	by   *node.Inline
	cost *cost // of the settings; nil: it has only slots and the response costs of limits

	request *request.Request // nil unless a response cost reads it
	watch

	before *held // the holds from before an internal redirect, or nil
}

// hold returns what a decided call has until it ends, or nil. The holds are renewed until then.
func (c *call) hold(p *node.Inline) *held {
	var h *held
	if c.before != nil {
		h = c.before.held
	}
	var bodies *core.Bodies
	if own := c.Held(); own != nil {
		p.KeepAlive(own)
		bodies = own.Bodies()
		h = &held{Held: own, by: p, cost: c.cost, before: h}
		if own.ReadsRequest() {
			h.request = &c.Request
			c.kept = true
		}
	}
	if h != nil {
		h.watch = c.beginWatch(bodies)
	}
	return h
}

// response is what Envoy knows at the end of a request. A missing value is "".
type response interface {
	field(name string) string // a trailer, or else a header
	metadata(*metadata) string
	details() string // %RESPONSE_CODE_DETAILS%

	headers() request.Lookup // nil if they have not arrived
	trailers() request.Lookup
	complete() bool // its end has passed the module
}

// unknownCost leaves the reserved tokens charged.
const unknownCost = -1

// end ends a request, and reports whether its cost was missing. The response is nil if it is unknown. H may be nil.
func (h *held) end(r response) (missing bool) {
	var described *request.Response
	for last := h; h != nil; h = h.before {
		if described == nil && r != nil && h.Needs().Headers {
			described = last.describe(r)
		}
		cost := int64(unknownCost)
		if h.cost != nil && r != nil {
			cost = h.cost.of(r)
		}
		h.by.EndWithResponse(h.Held, cost, h.request, described)
		missing = missing || h.cost != nil && cost == unknownCost
	}
	return missing
}

// of returns the cost of a response, or unknownCost.
func (c *cost) of(r response) int64 {
	var text string
	if c.Metadata != nil {
		text = r.metadata(c.Metadata)
	} else {
		text = r.field(c.ResponseHeader)
	}
	// A failed conversion returns 0, and one that overflows returns infinity.
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	switch {
	case n > 0:
		const highest = 1 << 53 // converts exactly, and is far above any quota
		return int64(math.Ceil(min(n, highest)))
	case n == 0 && err == nil, neverSent(r.details()):
		return 0
	}
	return unknownCost
}

// neverSent reports whether Envoy has answered a request itself, because it had no connection to the application. After
// a reset or a timeout on an open connection, the application may have done the work.
func neverSent(details string) bool {
	switch details {
	case "no_healthy_upstream", "cluster_not_found", "route_not_found", "maintenance_mode", "drop_overload", "unconditional_drop_overload":
		return true
	}
	reason, reset := strings.CutPrefix(details, "upstream_reset_before_response_started{")
	if end := strings.IndexAny(reason, "|,}"); reset && end >= 0 {
		switch reason[:end] {
		case "local_connection_failure", "remote_connection_failure", "connection_timeout", "overflow":
			return true
		}
	}
	return false
}
