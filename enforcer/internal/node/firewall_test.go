package node_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestEnforcersAndGuestsCountTogetherWithoutUDP(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		enforcertest.Network().DropDatagrams(func(_, _ string, _ int) bool { return true })
		pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, perHour(5))})
		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip})
		if code, _ := guest.check("web", "alice", 4); code != http.StatusOK {
			t.Fatalf("the guest answers %d", code)
		}
		for _, e := range pool {
			e.sees("web", "alice", 1)
			e.hasMetric("sluice_started_without_counts 0")
			e.hasMetric("sluice_peers_over_tcp 3")
		}

		enforcertest.Network().Split(func(address string) bool { return address == guest.Gossip })
		time.Sleep(2 * time.Second) // the promise for noticing a crash
		var state report.State
		if err := pool[0].get("/v1/state", &state); err != nil || len(state.Peers) != 2 || !state.Peers[0].OverTCP {
			t.Errorf("peers %+v (%v), want only the enforcers, by TCP", state.Peers, err)
		}
	})
}
