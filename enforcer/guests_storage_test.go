package enforcer_test

import (
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
)

// A guest has no storage of its own.
func TestThePoolStoresQuotasThatAGuestHasUsed(t *testing.T) {
	folder := t.TempDir()
	policies := filepath.Join(folder, "web.yaml")
	writePolicy(t, policies, quotas)
	pool := startPool(t, 1, enforcer.Options{Policies: policies, Storage: folder})
	guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Gossip})
	clients := []string{"bucket", "month", "exact"}
	for _, client := range clients {
		use([]*running{guest}, client, 60)
	}
	if err := guest.stop(); err != nil {
		t.Fatal(err)
	}
	restartAll(t, pool, false)
	for _, client := range clients {
		keeps(pool, client)
	}
}
