package node_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

func nextYear() time.Time { return time.Date(time.Now().UTC().Year()+1, 1, 1, 0, 0, 0, 0, time.UTC) }

func TestAllFrontEndsGiveOneBalance(t *testing.T) {
	const alice = `{"namespace": "shop", "policy": "web", "limit": "tokens", "key": ["alice"]}`
	forEachSharing(t, func(t *testing.T, sharing string) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, yearlyBudget(sharing))})
		for _, e := range pool {
			e.settle(e.reserve("alice", 1, `"timeout":"1h"`), 100)
		}
		pool[0].reserve("alice", 50, `"timeout":"1h"`)
		for _, e := range pool {
			overHTTP, err := e.balance("alice")
			want := map[string]any{"limit": "web/tokens", "quota": 1e5, "used": 300., "held": 50., "left": 99650., "resetAt": nextYear().Format(time.RFC3339)}
			if diff := cmp.Diff(want, overHTTP); err != nil || diff != "" {
				t.Errorf("HTTP: %v (-want +got):\n%s", err, diff)
			}
			overGRPC, err := e.client().Balance(t.Context(), client.Request{Domain: "web", Headers: map[string]string{"x-api-key": "alice"}})
			if diff := cmp.Diff([]client.Balance{{Limit: "web/tokens", Quota: 1e5, Used: 300, Held: 50, Left: 99650, ResetAt: nextYear()}}, overGRPC); err != nil || diff != "" {
				t.Errorf("gRPC: %v (-want +got):\n%s", err, diff)
			}
			var c inspect.Counter
			e.ask(http.MethodPost, "/v1/keys", alice, &c)
			if diff := cmp.Diff(&inspect.Balance{Used: 300, Held: 50, Left: 99650, ResetAt: nextYear()}, c.Balance); diff != "" {
				t.Errorf("admin port (-want +got):\n%s", diff)
			}
		}
		var c inspect.Counter
		pool[1].ask(http.MethodPut, "/v1/keys", alice, &c)
		if diff := cmp.Diff(&inspect.Balance{Left: budgetSize}, c.Balance); diff != "" || c.Remaining+c.Lent != budgetSize {
			t.Errorf("after a reset, %d remain (-want +got):\n%s", c.Remaining, diff)
		}
	})
}

// One of three enforcers has no copy of the slots.
func TestAllEnforcersGiveOneBalanceOfSlots(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		const slots = 3
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, fmt.Sprintf("inFlight: {requests: %d, timeout: 1h}", slots))})
		for used := range int64(slots + 1) {
			for _, e := range pool {
				overHTTP, err := e.balance("alice")
				want := map[string]any{"limit": "web/tokens", "quota": float64(slots), "used": float64(used), "held": 0., "left": float64(slots - used)}
				if diff := cmp.Diff(want, overHTTP); err != nil || diff != "" {
					t.Errorf("HTTP at %s: %v (-want +got):\n%s", e.Options.Node, err, diff)
				}
				var c inspect.Counter
				e.ask(http.MethodPost, "/v1/keys", `{"namespace": "shop", "policy": "web", "limit": "tokens", "key": ["alice"]}`, &c)
				if diff := cmp.Diff(&inspect.Balance{Used: used, Left: slots - used}, c.Balance); diff != "" || c.Remaining != slots-used {
					t.Errorf("admin port of %s: %d remain (-want +got):\n%s", e.Options.Node, c.Remaining, diff)
				}
			}
			if used < slots {
				pool[used].reserve("alice", 1, `"timeout":"1h"`)
			}
		}
	})
}

// client returns a Go client of the enforcer.
func (r *running) client() *client.Client {
	r.t.Helper()
	c, err := client.New(client.Options{Target: r.RLS})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestTheBalanceOfEachKindOfLimit(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - name: budget
    key: ["descriptor['user']"]
    rate: {requests: 10, per: Year}
    algorithm: FixedWindow
    charge: Always
    overrides: [{key: [banned], deny: true}, {key: [free], unlimited: true}]
  - {name: local, key: ["descriptor['team']"], rate: {requests: 100, per: Year}, algorithm: FixedWindow, sharing: Local, mode: Shadow}
  - {name: parallel, key: ["descriptor['team']"], inFlight: {requests: 5, timeout: 1h}}
`)
		e := start(t, enforcer.Options{Node: "n", Policies: path})
		body := func(entries ...string) string {
			for i, entry := range entries {
				key, value, _ := strings.Cut(entry, "=")
				entries[i] = fmt.Sprintf(`{"entries":[{"key":%q,"value":%q}]}`, key, value)
			}
			return `{"cost":15,"descriptors":[` + strings.Join(entries, ",") + `]}`
		}
		e.post("/v1/check/web", body("user=alice"))
		e.post("/v1/reserve/web", body("team=a"))
		ours := func() (lines []string) {
			for line := range strings.Lines(e.metrics()) {
				if strings.HasPrefix(line, "sluice_limit_") || strings.HasPrefix(line, "sluice_policy_") || strings.HasPrefix(line, "sluice_request") {
					lines = append(lines, line)
				}
			}
			return lines
		}
		before := ours()
		reset := nextYear().Format(time.RFC3339)
		_, answer := e.post("/v1/balance/web", body("user=alice", "user=alice", "user=new", "user=banned", "user=free", "team=a"))
		want := []any{
			map[string]any{"limit": "web/budget", "descriptor": 0., "quota": 10., "used": 15., "held": 0., "left": 0., "resetAt": reset},
			map[string]any{"limit": "web/budget", "descriptor": 2., "quota": 10., "used": 0., "held": 0., "left": 10.},
			map[string]any{"limit": "web/budget", "descriptor": 3., "deny": true},
			map[string]any{"limit": "web/budget", "descriptor": 4., "unlimited": true},
			map[string]any{"limit": "web/local", "descriptor": 5., "quota": 100., "used": 15., "held": 0., "left": 85., "resetAt": reset, "approximate": true, "shadow": true},
			map[string]any{"limit": "web/parallel", "descriptor": 5., "quota": 5., "used": 1., "held": 0., "left": 4.},
		}
		if diff := cmp.Diff(want, answer["limits"]); diff != "" {
			t.Errorf("balances (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(before, ours()); diff != "" {
			t.Errorf("a balance has changed the metrics (-before +after):\n%s", diff)
		}

		for _, c := range []struct {
			path, body string
			code       int
		}{{"web", `{}`, 200}, {"other", `{}`, 404}, {"web", `{"cots":1}`, 400}, {"web/x", `{}`, 404}, {strings.Repeat("x", 400), `{}`, 400}} {
			if code, answer := e.post("/v1/balance/"+c.path, c.body); code != c.code {
				t.Errorf("%.20s %s: %d %v, want %d", c.path, c.body, code, answer, c.code)
			}
		}
		if _, err := e.client().Balance(t.Context(), client.Request{Domain: "other"}); status.Code(err) != codes.NotFound {
			t.Errorf("a domain without a policy: %v", err)
		}
	})
}

// The other enforcers may still be counting.
func TestAMinorityGivesNoBalance(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		self := enforcertest.FreeAddress(t)
		e := start(t, enforcer.Options{Node: "n", Policies: budgets(t, yearlyBudget("Gossip")), GossipListen: self, Peers: self + "," + enforcertest.FreeAddress(t) + "," + enforcertest.FreeAddress(t)})
		if code, answer := e.post("/v1/balance/web", `{}`); code != http.StatusServiceUnavailable {
			t.Errorf("HTTP: %d %v", code, answer)
		}
		if _, err := e.client().Balance(t.Context(), client.Request{Domain: "web"}); status.Code(err) != codes.Unavailable {
			t.Errorf("gRPC: %v", err)
		}
		resp, err := http.Post("http://"+e.Admin+"/v1/keys", "application/json", strings.NewReader(`{"namespace": "shop", "policy": "web", "limit": "tokens", "key": [""]}`))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("admin port: %s", resp.Status)
		}
	})
}
