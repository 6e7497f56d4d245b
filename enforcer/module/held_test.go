package main

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// fakeResponse has the same value in each field, and in the metadata.
type fakeResponse struct{ value, reason string }

func (r fakeResponse) field(string) string       { return r.value }
func (r fakeResponse) metadata(*metadata) string { return r.value }
func (r fakeResponse) details() string           { return r.reason }
func (r fakeResponse) headers() request.Lookup   { return nil }
func (r fakeResponse) trailers() request.Lookup  { return nil }
func (r fakeResponse) complete() bool            { return r.reason == "via_upstream" }

func withHeader(value string) response { return fakeResponse{value, "via_upstream"} }

func TestTheCostOfAResponse(t *testing.T) {
	const reset = "upstream_reset_before_response_started"
	for r, want := range map[fakeResponse]int64{
		{value: "3000"}: 3000, {value: " 3000.0 "}: 3000, {value: "12.5"}: 13, {value: "0.01"}: 1, {value: "3e3"}: 3000, {value: "0"}: 0,
		{value: "99999999999999999999"}: 1 << 53, {value: "1e999"}: 1 << 53,
		{value: ""}: unknownCost, {value: "many"}: unknownCost, {value: "-5"}: unknownCost, {value: "NaN"}: unknownCost,

		{reason: "no_healthy_upstream"}: 0,
		{reason: reset + "{remote_connection_failure|delayed_connect_error:_Connection_refused}"}: 0,
		{reason: reset + "{overflow}"}:               0,
		{reason: reset + "{connection_termination}"}: unknownCost,
		{reason: "response_timeout"}:                 unknownCost,
		{reason: "downstream_remote_disconnect"}:     unknownCost,
	} {
		for _, c := range []*cost{{ResponseHeader: "x-cost"}, {Metadata: &metadata{Namespace: "ai", Key: "tokens"}}} {
			if got := c.of(r); got != want {
				t.Errorf("%+v costs %d, want %d", r, got, want)
			}
		}
	}
}

// started returns the running enforcer of a test process.
func started(t *testing.T, p *process, s *settings) *node.Inline {
	t.Helper()
	if err := p.add(s); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.remove)
	wait.Until(t, "the enforcer to be ready", p.ready)
	return p.current.Load()
}

// admit decides a call that must be admitted, and returns the tokens that it leaves.
func admit(t *testing.T, e *node.Inline, c *call) int64 {
	t.Helper()
	if d := c.decide(e, nil); d != admitted {
		t.Fatalf("the decision is %d, with %+v", d, c.Answer.Verdict)
	}
	return int64(c.Answer.Verdict.Remaining)
}

func TestAClientThatLeavesPaysWhatRecentRequestsTook(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		s.Cost = &cost{ResponseHeader: "x-cost", timeout: defaultTimeout}
		e := started(t, p, s)
		for _, r := range []response{withHeader("20"), fakeResponse{reason: "downstream_remote_disconnect"}, nil} {
			c := asked(s, nil, "/chat")
			admit(t, e, c)
			if missing := c.hold(e).end(r); missing != (r != withHeader("20")) {
				t.Errorf("with %+v, missing is %v", r, missing)
			}
		}
		if left := admit(t, e, asked(s, nil, "/chat")); left > 21 { // a token returns every 36 s
			t.Errorf("%d of 100 tokens are left after four requests of 20", left)
		}
	})
}

func TestARedirectedRequestCountsOnceForEachLimit(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		e := started(t, p, s)
		redirect := func(from *call, route *routeSettings, path string) *call {
			r := &redirected{held: from.hold(e), counted: make([]uint32, 8)}
			r.counted = r.counted[:from.listCounted(r.counted)]
			token := redirects.park(r)
			next := asked(s, route, path)
			next.follow(redirects.claim(token))
			if redirects.claim(token) != nil || redirects.any() {
				t.Error("a token can be used twice")
			}
			return next
		}
		c := asked(s, nil, "/cart")
		admit(t, e, c)
		for range 3 { // the limit of /cart is 2
			c = redirect(c, nil, "/cart")
			admit(t, e, c)
		}
		c = redirect(c, nil, "/chat")
		if admit(t, e, c) != 99 {
			t.Errorf("the limit of the new path has the verdict %+v", c.Answer.Verdict)
		}

		// The first route has no cost, so the limit must count again. It then settles across the next redirect.
		priced := &routeSettings{Cost: &cost{ResponseHeader: "x-cost", Estimate: 10, timeout: defaultTimeout}}
		for range 2 {
			c = redirect(c, priced, "/chat")
			admit(t, e, c)
		}
		c.hold(e).end(withHeader("50"))
		if left := admit(t, e, asked(s, nil, "/chat")); left != 48 && left != 49 {
			t.Errorf("%d tokens are left, want 100 - 1 - 50 - 1", left)
		}
	})
}
