package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestForwardAuthAloneGetsAWarningAboutSlots(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['client']"]
    inFlight: {requests: 4, timeout: 10m}
    wait: {upTo: 5s}
`)
		pool := startPool(t, 3, enforcer.Options{Policies: path})
		stateOf := func(e *running) (s report.State) {
			t.Helper()
			if err := e.get("/v1/state", &s); err != nil {
				t.Fatal(err)
			}
			return s
		}
		for _, e := range pool { // only one of them owns the slots
			enforcertest.Soon(t, "a warning about the slots", func() error {
				e.send(http.MethodGet, "/v1/auth/web", "", "client", "alice")
				if all := stateOf(e).Unsupplied; len(all) != 1 || all[0].Value != report.Slot {
					return fmt.Errorf("the warnings are %v", all)
				}
				return nil
			})
		}

		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip})
		guest.settle(guest.reserve("bob", 1, `"timeout": "10m"`), 0)
		enforcertest.Soon(t, "the slot of a guest to end the warning of its host", func() error {
			for _, e := range pool { // the guest chooses any of them
				if s := stateOf(e); len(s.Unsupplied) == 0 && slices.Equal(s.SlotsTaken, []string{"shop/web/capacity"}) {
					return nil
				}
			}
			return errors.New("no enforcer reports the slot instead of the warning")
		})
	})
}
