package policytest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// exchange is a request, and the response that it gets if it is admitted.
type exchange struct {
	req      request.Request
	http     request.HTTP
	ans      request.Answer
	inline   call.Inline
	response *testfile.Response
	end      limit.Instant // of the response
}

func newExchange(r *testfile.Request, response *testfile.Response) (*exchange, error) {
	x := &exchange{req: request.Request{Domain: r.Domain, Cost: 1, MaxWait: limit.Span(r.MaxWait)}, response: response}
	fields := r.Fields
	if r.ProxyHeaders != nil {
		fields.Headers = maps.Clone(r.ProxyHeaders)
		maps.Copy(fields.Headers, r.Fields.Headers)
	}
	if err := fields.Fill(&x.req, &x.http); err != nil {
		return nil, err
	}
	if route, ok := request.ParseRoute(r.Domain); ok {
		x.http.Route = &route
	}
	x.req.ToleratesInvalidCost = r.FrontEnd != nil && !r.FrontEnd.SeesBodies()
	if len(r.Body) > 0 {
		x.req.Body = request.BodyFollows
	} else if x.req.HTTP != nil {
		x.req.Body = request.BodyAbsent
	}
	return x, nil
}

// send decides a request as the module in Envoy does. Unless the response takes time, the request has ended afterwards.
func (n *node) send(r *testfile.Request, response *testfile.Response) (*exchange, error) {
	x, err := newExchange(r, response)
	if err != nil {
		return nil, err
	}
	if x.req.Cost < 0 { // a refund holds nothing
		return x, n.run(&call.Check{Engine: n.engine, Request: &x.req, Answer: &x.ans})
	}
	if err := n.decide(x); err != nil {
		return nil, err
	}
	open := x.inline.Exchange()
	if bodies := open.Bodies(); bodies != nil && bodies.ReadsRequest() && !bodies.IsSocket() {
		open.KeepAlive(&n.noTimers) // the second decision inherits it
		if _, _, next := bodies.Request(r.Body, true); next == call.Decide {
			err = n.decide(x)
		}
	}
	if n.fairShare {
		n.busyUntil = n.now.Add(maxIdle)
	}
	x.end = n.now.Add(limit.Span(response.After))
	switch {
	case open == nil || x.ans.Outcome == request.Denied:
	case response.After > 0:
		n.keep(x)
	default:
		x.respond()
	}
	return x, err
}

// decide makes the next decision about a request.
func (n *node) decide(x *exchange) error {
	return n.await(&x.inline.Call, func() bool {
		pending, _ := n.frontend.Step(&x.inline, &x.req, &x.ans, 0, n) // the answer says what an error means for the request
		return pending
	})
}

// respond ends an admitted request: it returns its slots, and charges the costs of its response.
func (x *exchange) respond() {
	open := x.inline.Exchange()
	r := x.response
	response := request.Response{Status: r.Status, Headers: request.Values(r.Headers), Trailers: request.Values(r.Trailers)}
	if bodies := open.Bodies(); bodies != nil {
		bodies.BeginResponse(response.Status, response.Headers)
		bodies.Response(r.Body, true)
		bodies.Describe(&response)
	}
	open.EndWithCost(-1, &x.req, &response)
}

// answer returns what the client sees, without the counts.
func (x *exchange) answer() testfile.Answer {
	ans := &x.ans
	a := testfile.Answer{Outcome: ans.Outcome, Status: x.response.Status, Waited: ans.Waited.Duration().Round(time.Millisecond)}
	a.Limited = len(ans.Applied) > 0 || ans.Outcome != request.NotLimited
	for _, v := range ans.Applied {
		if name := quotafields.FullName(v.Quota); v.Denied && v.Quota.Shadow && !slices.Contains(a.WouldDeny, name) {
			a.WouldDeny = append(a.WouldDeny, name)
		}
	}
	if ans.Outcome != request.Denied {
		return a
	}
	a.Status = quotafields.Status(ans)
	if x.req.HTTP != nil { // onDeny is not for an application that asks
		a.Status = quotafields.ClientStatus(ans, a.Status)
	}
	if ans.Verdict.Quota != nil {
		a.Limit = quotafields.FullName(ans.Verdict.Quota)
	}
	if ans.Refusal != nil || ans.RefundRefused || ans.Unavailable() {
		a.Reason = quotafields.Explanation(ans)
	}
	for _, header := range new(quotafields.Writer).Of(ans) {
		if header.Name == "Retry-After" {
			a.RetryAfter, _ = time.ParseDuration(header.Value + "s") // it has whole seconds
		}
	}
	return a
}

// emptyKey describes the first part of a key that is empty for a request, or returns "".
func (n *node) emptyKey(x *exchange) string {
	domain := n.engine.Snapshot().Domain(x.req.Domain)
	if domain == nil {
		return ""
	}
	matcher := match.Matcher{Now: n.now}
	charges, _ := matcher.Match(domain, match.Seed{}, &x.req, nil)
	for _, c := range charges {
		at := slices.IndexFunc(domain.Limits, func(l *policy.CompiledLimit) bool { return l.ID == c.Limit })
		if at < 0 || c.Doubt.Refuses() || (c.Doubt.HasKey() && !slices.Contains(c.Doubt.Key, "")) {
			continue
		}
		in := expression.Input{HTTP: x.req.HTTP}
		if c.Descriptor != match.AllDescriptors {
			in.Descriptor = &x.req.Descriptors[c.Descriptor]
		}
		for _, key := range domain.Limits[at].Key {
			if empty := emptyPart(key, &in); empty != "" {
				return fmt.Sprintf("%s is empty in the key of %s", empty, quotafields.FullName(c.Quota))
			}
		}
	}
	return ""
}

// emptyPart returns the expression of a key if its result is empty, or a value of the request that it reads in vain, or "".
// With a condition, a key may expect some of its values to be missing, so it needs only one.
func emptyPart(key *expression.String, in *expression.Input) string {
	if part, _ := key.Eval(in); part == "" { // an enforcer takes a failure for empty too
		return key.Source()
	}
	var missing []string
	for _, l := range key.Lookups() {
		if l.Name != "" && l.From != expression.Row && !l.Present(in) {
			missing = append(missing, l.Variable())
		}
	}
	source := key.Source()
	hasAlternative := strings.Contains(source, "?") && len(missing) < len(key.Lookups())
	if len(missing) == 0 || hasAlternative || strings.Contains(source, "anyCase") {
		return ""
	}
	return missing[0]
}

// counts returns the balances of the limits that applied to a request. Its verdicts would lack the cost of the response.
func (n *node) counts(x *exchange) (all []testfile.Count, _ error) {
	op := &call.Balance{Engine: n.engine}
	op.Accounts, _, _ = n.engine.AccountsAt(n.now, &x.req)
	err := n.run(op)
	for _, b := range op.Result {
		isOfLimit := func(v request.Verdict) bool { // also if only one of the two describes its credits
			return v.Quota.Namespace == b.Quota.Namespace && v.Quota.Policy == b.Quota.Policy && v.Quota.Limit == b.Quota.Limit
		}
		if slices.ContainsFunc(x.ans.Applied, isOfLimit) {
			all = append(all, testfile.Count{Limit: quotafields.FullName(b.Quota), Balance: b})
		}
	}
	return all, err
}
