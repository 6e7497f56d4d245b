package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const testPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  usage: {format: OpenAI}
  limits:
  - name: spend
    key: ["jwt['sub']", route.name]
    rate: {requests: 1000, per: 8760h}
    cost: "usage.total * size(request.headers['x-user'])"
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: shop
  limits:
  - {name: burst, when: ["request.path == '/cart'"], key: ["request.headers['x-user']"], rate: {requests: 2, per: 1h}}
  - {name: tokens, when: ["request.path == '/chat'"], charge: Always, key: ["request.headers['x-user']"], rate: {requests: 100, per: 1h}}
  - {name: queue, when: ["request.path == '/queue'"], inFlight: {requests: 1, timeout: 1m}, wait: {upTo: 60s}}
`

// newTestProcess returns a process, and the settings of a filter for it.
func newTestProcess(t *testing.T) (*process, *settings) {
	t.Helper()
	path := enforcertest.PolicyFile(t, testPolicies)
	return &process{log: slog.New(slog.DiscardHandler)}, &settings{
		routeSettings: routeSettings{Domain: "shop"}, OnFailure: "Admit",
		processSettings: processSettings{Policies: path, GossipListen: "127.0.0.1:0", MaxKeys: 1000},
	}
}

func TestFiltersShareOneEnforcer(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		if err := p.add(s); err != nil {
			t.Fatal(err)
		}
		first := p.current.Load()
		if first == nil || !first.Ready() {
			t.Fatal("the enforcer is not ready after the first filter")
		}
		if err := p.add(s); err != nil || p.current.Load() != first {
			t.Errorf("the second filter has another enforcer, or the error %v", err)
		}
		other := *s
		other.MaxKeys++
		if err := p.add(&other); err == nil || !strings.Contains(err.Error(), "restart Envoy") {
			t.Errorf("a filter with other settings gives the error %v", err)
		}
		p.remove()
		if p.current.Load() == nil {
			t.Error("the enforcer has stopped, although a filter is left")
		}
		p.remove()
		if p.current.Load() != nil {
			t.Error("the enforcer runs without a filter")
		}
	})
}

func TestAFailedEnforcerStartsAgain(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		panics.OnPanic(p.fail)
		if err := p.add(s); err != nil {
			t.Fatal(err)
		}
		defer p.remove()
		p.fail(errors.New("a panic"))
		if p.ready() {
			t.Error("a failed enforcer decides")
		}
		wait.Until(t, "a new enforcer", p.ready)
	})
}

func TestWrongSettingsOfTheEnforcer(t *testing.T) {
	p, s := newTestProcess(t)
	s.GossipKeyFile = filepath.Join(filepath.Dir(s.Policies), "none")
	if err := p.add(s); err == nil || !strings.Contains(err.Error(), "gossipKeyFile") {
		t.Errorf("error %v, want one with the name of the setting", err)
	}
	if p.filters != 0 {
		t.Errorf("%d filters are counted after an error", p.filters)
	}
}

func TestLimitsWorkWhileThePoolIsAway(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		for onFailure, want := range map[string]decision{"Admit": admitted, "Deny": denied} {
			p, s := newTestProcess(t)
			slots := testPolicies + "  - {name: parallel, inFlight: {requests: 5, timeout: 1m}}\n"
			if err := os.WriteFile(s.Policies, []byte(slots), 0o600); err != nil {
				t.Fatal(err)
			}
			s.OnFailure = onFailure
			s.Peers = enforcertest.FreeAddress(t) + "," + enforcertest.FreeAddress(t) // no peer listens there
			if err := p.add(s); err != nil {
				t.Fatal(err)
			}
			wait.Until(t, "the enforcer to be ready", p.ready)
			c := asked(s, nil, "/")
			if got := c.decide(p.current.Load(), nil); got != want || c.Answer.Unavailable() != (want == denied) {
				t.Errorf("onFailure %s: decision %d with %+v, want %d", onFailure, got, c.Answer.Verdict, want)
			}
			if onFailure == "Admit" {
				checkRealCosts(t, p, s)
			}
			p.remove()
		}
	})
}

// checkRealCosts spends a budget of 100 tokens in requests of 30, which reserve 1.
func checkRealCosts(t *testing.T, p *process, s *settings) {
	t.Helper()
	e := p.current.Load()
	served := 0
	s.Cost = &cost{ResponseHeader: "x-cost", Estimate: 1, timeout: defaultTimeout}
	for range 12 {
		if c := asked(s, nil, "/chat"); c.decide(e, nil) == admitted {
			served++
			c.hold(e).end(withHeader("30"))
		}
	}
	if served != 4 {
		t.Errorf("%d requests are served, want 4", served)
	}
}
