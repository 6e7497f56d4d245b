package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/request"
)

const inlinePolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: tokens, charge: Always, when: ["request.path == '/chat'"], key: ["request.headers['x-api-key']"], rate: {requests: 100, per: 1h}}
  - {name: parallel, when: ["request.path == '/export'"], key: ["request.headers['x-api-key']"], inFlight: {requests: 1, timeout: 1m}}
`

// inline runs an enforcer without ports, and returns its front end for a proxy in the same process.
func inline(t *testing.T, policies string) *node.Inline {
	t.Helper()
	return start(t, enforcer.Options{
		Node: "envoy", Policies: enforcertest.PolicyFile(t, policies),
		RLSListen: enforcer.Off, HTTPListen: enforcer.Off, AdminListen: enforcer.Off,
	}).Inline()
}

// call decides one request of a client.
func call(t *testing.T, p *node.Inline, path string, reserveFor time.Duration) *node.InlineCall {
	t.Helper()
	c := &node.InlineCall{ReserveFor: reserveFor}
	c.Request = request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: path, Headers: request.Values{"x-api-key": "a"}}}
	if waits, err := p.Decide(c, nil); waits || err != nil {
		t.Fatalf("%s: waits %v, %v", path, waits, err)
	}
	return c
}

func TestInlineReturnsSlots(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p := inline(t, inlinePolicy)
		first := call(t, p, "/export", 0)
		if got := call(t, p, "/export", 0); got.Answer.Outcome != request.Denied || got.Held() != nil {
			t.Fatalf("a second request in flight: %v", got.Answer.Outcome)
		}
		p.End(first.Held(), 0)
		if got := call(t, p, "/export", 0); got.Answer.Outcome != request.Admitted {
			t.Errorf("after the end of the first: %v", got.Answer.Outcome)
		}
		if got := call(t, p, "/chat", 0); got.Held() != nil {
			t.Error("a request without slots and reserved tokens must be ended")
		}
	})
}

func TestInlineChargesTheRealCost(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p := inline(t, strings.Replace(inlinePolicy, "rate: {requests: 100", "rate: {requests: 1000", 1))
		c := call(t, p, "/chat", time.Minute)
		if got := c.Answer.Verdict.Remaining; got != 999 {
			t.Errorf("%d left after a reservation of 1", got)
		}
		p.End(c.Held(), 300)
		if got := call(t, p, "/chat", 0).Answer.Verdict.Remaining; got != 699 {
			t.Errorf("%d left, want 1000 - 300 - 1", got)
		}
	})
}

func TestInlineHasMetricsWithAnAdminPort(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, inlinePolicy)
		r := start(t, enforcer.Options{Node: "envoy", Policies: path})
		call(t, r.Inline(), "/chat", 0)
		r.hasMetric(`sluice_request_duration_seconds_count{frontend="envoy",outcome="admitted"} 1`)
	})
}

// A frozen or killed proxy renews nothing. Programs that never renew must keep the timeout of the limit.
func TestInlineSlotsAreLeases(t *testing.T) {
	for name, c := range map[string]struct {
		keptAlive, renews bool
		reserveFor        time.Duration
		want              request.Outcome // of another request after 31 s
	}{
		"a running proxy":                    {keptAlive: true, renews: true, want: request.Denied},
		"a running proxy that reserves":      {keptAlive: true, renews: true, reserveFor: time.Hour, want: request.Denied},
		"a frozen proxy":                     {keptAlive: true, want: request.Admitted},
		"a frozen proxy that reserves":       {keptAlive: true, reserveFor: time.Hour, want: request.Admitted},
		"a program that promises no renewal": {want: request.Denied},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				p := inline(t, inlinePolicy)
				first := &node.InlineCall{KeptAlive: c.keptAlive, ReserveFor: c.reserveFor}
				first.Request = request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: "/export", Headers: request.Values{"x-api-key": "a"}}}
				if _, err := p.Decide(first, nil); err != nil {
					t.Fatal(err)
				}
				held := first.Held()
				defer p.End(held, 0)
				if c.renews {
					p.KeepAlive(held)
				}
				time.Sleep(31 * time.Second)
				if got := call(t, p, "/export", 0).Answer.Outcome; got != c.want {
					t.Errorf("another request is %v, want %v", got, c.want)
				}
			})
		})
	}
}
