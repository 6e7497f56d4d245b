package node_test

import (
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// A guest has no storage of its own.
func TestThePoolStoresQuotasThatAGuestHasUsed(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		folder := t.TempDir()
		policies := filepath.Join(folder, "web.yaml")
		writePolicy(t, policies, quotas)
		pool := startPool(t, 1, enforcer.Options{Policies: policies, Storage: folder})
		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip})
		clients := []string{"bucket", "month", "exact"}
		for _, client := range clients {
			use([]*running{guest}, client, 60)
		}
		guest.Stop()
		restartAll(t, pool, false)
		for _, client := range clients {
			keeps(pool, client)
		}
	})
}
