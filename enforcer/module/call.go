package main

import (
	"runtime/cgo"
	"unsafe"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// call is one request of Envoy. It is reused for other requests, with its memory.
type call struct {
	node.InlineCall
	http    request.HTTP
	headers canonical.Headers
	query   canonical.Query
	text    []byte // memory of the strings above
	cost    *cost  // nil: the cost is 1

	before *redirected // nil unless Envoy has redirected the request internally
	kept   bool        // a cost reads the request when the response has ended

	writer quotafields.Writer
	body   []byte
	waiter waiter

	settings lastHandle[settings]
	route    lastHandle[routeSettings]
}

// lastHandle caches the value of one handle. Go never uses the number of a handle again.
type lastHandle[T any] struct {
	handle cgo.Handle
	value  *T
}

// of returns the value of a handle, or nil for 0.
func (l *lastHandle[T]) of(h cgo.Handle) *T {
	if h == 0 {
		return nil
	}
	if h != l.handle {
		l.handle = h
		l.value = h.Value().(*T)
	}
	return l.value
}

// reset prepares a call for a new request.
func (c *call) reset() {
	c.Reset()
	c.text = c.text[:0]
	c.headers = c.headers[:0]
	c.before = nil
}

// keep copies a text, because Envoy's memory is valid only for a short time.
func (c *call) keep(text string) string {
	at := len(c.text)
	c.text = append(c.text, text...)
	return unsafe.String(unsafe.SliceData(c.text[at:]), len(text))
}

// addHeader adds a field of the request.
func (c *call) addHeader(name, value string) {
	c.headers = append(c.headers, canonical.Header{Name: c.keep(name), Value: c.keep(value)})
}

// describe makes the Request, after all fields have been added. Route is nil if the route has no
// settings of its own.
func (c *call) describe(s *settings, route *routeSettings, client string) {
	received := c.headers.Received(c.keep(client))
	// A malformed escape is an error. The path then has it as plain text, and limits still apply.
	c.query, _ = received.Describe(&c.http)
	c.http.Headers = &c.headers
	c.http.Query = &c.query

	domain := s.Domain
	c.cost = s.Cost
	if route != nil && route.Domain != "" {
		domain = route.Domain
	}
	if route != nil && route.Cost != nil {
		c.cost = route.Cost
	}
	c.Request = request.Request{Domain: domain, HTTP: &c.http, Cost: 1, MaxWait: limit.Span(maxwait.Longest)} // the module has no timeout
	if c.cost != nil {
		c.Request.Cost = limit.Amount(max(1, c.cost.Estimate))
		c.Request.UnknownCost = c.cost.Estimate == 0
		c.ReserveFor = c.cost.timeout
		c.Request.KeepEstimate = c.cost.KeepEstimate
	}
	c.KeptAlive = true // see hold
	c.writer.OmitXRateLimit = s.OmitXRateLimit
}

// decision is the result of a call.
type decision int

const (
	admitted decision = iota
	denied
	waits
	failed // the enforcer cannot decide, so settings.OnFailure does
)

// decide asks the enforcer.
func (c *call) decide(p *node.Inline, w lease.Waiter) decision {
	waiting, err := p.Decide(&c.InlineCall, w)
	switch {
	case waiting:
		return waits
	case err != nil:
		return failed
	case c.Answer.Outcome == request.Denied, c.Answer.Outcome == request.Abandoned:
		return denied
	}
	return admitted
}

// answer returns the fields for the client and, for a denial, the body. They are valid until the call
// is used again.
func (c *call) answer(d decision) (fields []quotafields.Field, body []byte) {
	if c.Answer.Outcome == request.Abandoned { // the enforcer has stopped while the request waited its turn
		return failureFields(), []byte(failureBody)
	}
	fields = c.writer.Borrow(&c.Answer)
	if d != denied {
		if len(fields) == 0 && c.before != nil {
			return c.before.fields, nil
		}
		return fields, nil
	}
	c.body = quotafields.AppendDenial(c.body[:0], &c.Answer, c.Status())
	return append(fields, quotafields.Field{Name: "Content-Type", Value: quotafields.ContentType(&c.Answer)}), c.body
}

// replacesQuota reports whether the response must lose the quota headers of a provider.
func (c *call) replacesQuota() bool {
	return quotafields.Replaces(&c.Answer) || c.before != nil && c.before.replacesQuota
}

// The answer to a request that cannot be decided, with onFailure: Deny, or that a limit has no room for.
const failureBody = `{"type":"https://iana.org/assignments/http-problem-types#temporary-reduced-capacity",` +
	`"title":"Temporary reduced capacity","status":503,"detail":"the rate limit cannot be checked now: retry after 1 second"}` + "\n"

func failureFields() []quotafields.Field {
	return []quotafields.Field{{Name: "Retry-After", Value: "1"}, {Name: "Content-Type", Value: jsonhttp.ProblemType}}
}
