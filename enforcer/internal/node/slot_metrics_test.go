package node_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// Backups and guests know slots too, and every enforcer knows the capacity. Each must count once.
func TestTheMetricsOfSlotsAddUpOverThePool(t *testing.T) {
	const (
		labels   = `{limit="slots",namespace="shop",policy="web"}`
		inUse    = "sluice_limit_slots_in_use" + labels
		capacity = "sluice_limit_slots_capacity" + labels
		key      = `key: ["request.headers['x-api-key']"]`
	)
	for name, c := range map[string]struct {
		fields string
		shared bool
	}{
		"no key":                 {"", true},
		"no key, with a queue":   {"wait: {upTo: 5s}", true},
		"FairShare":              {key + ", algorithm: FairShare", true},
		"FairShare with a queue": {key + ", algorithm: FairShare, wait: {upTo: 5s}, overrides: [{key: [bob], weight: 3}]", true},
		"for each client":        {key + ", overrides: [{key: [bob], inFlight: {requests: 2}}]", false},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: slots, inFlight: {requests: 20, timeout: 10m}, `+c.fields+"}\n")
				pool := startPool(t, 3, enforcer.Options{Policies: path})
				guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip})
				awaitSum(pool, inUse, 0)

				hold := guest.reserve("bob", 1, `"timeout": "10m"`)
				for _, e := range pool {
					e.reserve("alice", 1, `"timeout": "10m"`)
				}
				awaitSum(pool, inUse, 4)
				guest.settle(hold, 1)
				awaitSum(pool, inUse, 3)

				if c.shared {
					awaitSum(pool, capacity, 20)
				} else if strings.Contains(pool[0].metrics(), capacity) {
					t.Error("a limit for each client reports a capacity")
				}
			})
		})
	}
}
