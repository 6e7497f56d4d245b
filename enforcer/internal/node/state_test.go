package node_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStateHasCapacitiesAndOnlyUnknownPolicies(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  limits:
  - {name: shared, rate: {requests: 90, per: 1m}}
  - {name: daily, algorithm: FixedWindow, rate: {requests: 864000, per: Day}}
  - {name: of-each-client, key: [request.path], rate: {requests: 90, per: 1m}}
`)
		e := start(t, enforcer.Options{Policies: path, Node: "n"})
		var state report.State
		if err := e.get("/v1/state", &state); err != nil {
			t.Fatal(err)
		}
		got := map[string]int64{}
		for _, l := range state.Policies[0].Limits {
			got[l.Name] = l.Capacity
		}
		if diff := cmp.Diff(map[string]int64{"shared": 1500, "daily": 10_000, "of-each-client": 0}, got); diff != "" {
			t.Errorf("capacities, in thousandths of a token per second (-want +got):\n%s", diff)
		}

		if state.Policies[0].Digest == 0 {
			t.Error("the policy has no digest")
		}
		for digest, want := range map[string]int{state.Document.Digest: 0, "another": 1} {
			var again report.State
			if err := e.get("/v1/state?"+report.Known+"=older&"+report.Known+"="+digest, &again); err != nil {
				t.Fatal(err)
			}
			if len(again.Policies) != want || again.Document.Digest != state.Document.Digest {
				t.Errorf("a caller that knows document %s gets %d policies of %s, want %d", digest, len(again.Policies), again.Document.Digest, want)
			}
		}
	})
}

// A guest passes the hash seed on to the next pool, but not the counts.
func TestTheStateSaysSinceWhenThePoolCounts(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		a, b := enforcertest.FreeAddress(t), enforcertest.FreeAddress(t)
		policies := enforcertest.PolicyFile(t, perHour(5))
		run := func(address string) (state report.State, stop func()) {
			e := start(t, enforcer.Options{Node: address, Policies: policies, GossipListen: address, Peers: a + "," + b})
			if err := e.get("/v1/state", &state); err != nil {
				t.Fatal(err)
			}
			return state, e.Stop
		}
		first, stopFirst := run(a)
		start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: a + "," + b})
		second, stopSecond := run(b)
		if first.CountsID == "" || second.CountsID != first.CountsID || !second.CountsSince.Equal(first.Started) {
			t.Errorf("an enforcer that joins has the counts %q since %v, want %q since %v", second.CountsID, second.CountsSince, first.CountsID, first.Started)
		}
		stopFirst()
		stopSecond()
		if next, _ := run(a); !next.CountsSince.Equal(next.Started) {
			t.Errorf("the next pool counts since %v, want %v", next.CountsSince, next.Started)
		}
	})
}
