package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// A guest gets the policies from its pool, follows their changes, and shares its counts.
func TestPoliciesFromPeers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(5))
		pool := startPool(t, 2, enforcer.Options{Policies: path})
		guest := start(t, enforcer.Options{
			Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip + "," + pool[1].Gossip,
			Journal: t.TempDir(), RLSListen: enforcer.Off,
		})
		if guest.RLS != "" {
			t.Errorf("the port rls is off, but has the address %s", guest.RLS)
		}
		if code, _ := guest.check("web", "alice", 4); code != http.StatusOK {
			t.Fatalf("the guest answers %d", code)
		}
		pool[0].sees("web", "alice", 1)

		writePolicy(t, path, perHour(50))
		guest.sees("web", "bob", 50)

		enforcertest.Soon(t, "one enforcer to report the guest", func() error {
			var all []report.Guest
			for _, e := range pool {
				state := report.State{}
				if err := e.get("/v1/state", &state); err != nil {
					return err
				}
				all = append(all, state.Guests...)
				if len(state.Guests) > 0 && state.Guests[0].Document != state.Document.Digest {
					return errors.New("it runs other policies")
				}
			}
			if len(all) != 1 || all[0].Node != "envoy" {
				return fmt.Errorf("guests %+v", all)
			}
			return nil
		})
	})
}

const sharedCapacity = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: all, algorithm: FairShare, key: ["request.headers['x-api-key']"], rate: {requests: 10000, per: 1s}}
`

// The usage at a guest appears once in the figures of the pool, even if the guest stops.
func TestThePoolShowsTheUsageOfGuests(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, sharedCapacity)
		host := startPool(t, 2, enforcer.Options{Policies: path})
		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: host[0].Gossip + "," + host[1].Gossip})
		calls := int64(0)
		call := func() {
			if code, _ := guest.check("web", "alice", 2); code != http.StatusOK {
				t.Fatalf("the guest answers %d", code)
			}
			calls++
		}
		poolShowsAllCalls := func() error {
			var tokens, admitted int64
			for _, e := range host {
				var state report.State
				if err := e.get("/v1/state", &state); err != nil {
					return err
				}
				u := state.Policies[0].Limits[0]
				tokens += u.Admitted
				admitted += u.Calls.Admitted
			}
			if tokens != 2*calls || admitted != calls {
				return fmt.Errorf("%d tokens in %d calls, want %d calls of 2", tokens, admitted, calls)
			}
			return nil
		}
		call()
		enforcertest.Soon(t, "the guest's usage in the state", poolShowsAllCalls)
		var figures console.Figures
		enforcertest.Soon(t, "the console to count it once", func() error {
			if err := host[0].get("/v1/figures", &figures); err != nil {
				return err
			}
			if got := figures.Limits[0].AdmittedTotal; got != 2 {
				return fmt.Errorf("%d tokens", got)
			}
			return nil
		})
		var reporting *running
		enforcertest.Soon(t, "one enforcer to list the guest's client", func() error {
			call()
			for _, e := range host {
				var shares inspect.Shares
				if err := e.get("/v1/shares", &shares); err == nil && len(shares.Clients) == 1 && shares.Clients[0].Asked > 0 {
					reporting = e
					return nil
				}
			}
			return errors.New("none does")
		})
		call()
		guest.Stop()
		enforcertest.Soon(t, "the last calls of the guest to count", poolShowsAllCalls)
		reporting.hasMetric(fmt.Sprintf(`sluice_policy_calls_total{limit="all",mode="Enforce",namespace="shop",outcome="admitted",policy="web"} %d`, calls))
	})
}
