package enforcer_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/request"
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
func inline(t *testing.T, policies string) *enforcer.Inline {
	t.Helper()
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, policies)
	e, err := enforcer.New(t.Context(), enforcer.Options{
		Node: "envoy", Policies: path, GossipListen: "127.0.0.1:0",
		RLSListen: enforcer.Off, HTTPListen: enforcer.Off, AdminListen: enforcer.Off,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	p := e.Inline()
	r := &running{t: t}
	r.eventually("ready", func() error {
		if !p.Ready() {
			return context.DeadlineExceeded
		}
		return nil
	})
	return p
}

// call decides one request of a client.
func call(t *testing.T, p *enforcer.Inline, path string, reserveFor time.Duration) *enforcer.InlineCall {
	t.Helper()
	c := &enforcer.InlineCall{ReserveFor: reserveFor}
	c.Request = request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: path, Headers: request.Values{"x-api-key": "a"}}}
	if waits, err := p.Decide(c, nil); waits || err != nil {
		t.Fatalf("%s: waits %v, %v", path, waits, err)
	}
	return c
}

func TestInlineReturnsSlots(t *testing.T) {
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
}

func TestInlineChargesTheRealCost(t *testing.T) {
	p := inline(t, strings.Replace(inlinePolicy, "rate: {requests: 100", "rate: {requests: 1000", 1))
	c := call(t, p, "/chat", time.Minute)
	if got := c.Answer.Verdict.Remaining; got != 999 {
		t.Errorf("%d left after a reservation of 1", got)
	}
	p.End(c.Held(), 300)
	if got := call(t, p, "/chat", 0).Answer.Verdict.Remaining; got != 699 {
		t.Errorf("%d left, want 1000 - 300 - 1", got)
	}
}

func TestInlineHasMetricsWithAnAdminPort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, inlinePolicy)
	r := start(t, enforcer.Options{Node: "envoy", Policies: path})
	call(t, r.inline(), "/chat", 0)
	r.hasMetric(`sluice_request_duration_seconds_count{frontend="envoy",outcome="admitted"} 1`)
}
