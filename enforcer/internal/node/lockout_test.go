package node_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// A guest that keeps running with the old key leaves the pool when the rotation has dropped that key.
func TestARotationLocksOutAGuest(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		write := func(path string, text []byte) string {
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		old, _ := gossipkey.New(rand.Reader)
		fresh, _ := gossipkey.New(rand.Reader)
		pool, edge := t.TempDir(), t.TempDir()
		policies := filepath.Join(pool, "web.yaml")
		keys := write(filepath.Join(pool, "keys"), gossipkey.Format([]gossipkey.Key{old}))
		writePolicy(t, policies, perHour(10))
		write(filepath.Join(edge, gossipkey.NamespaceFile), []byte("edge"))
		hosts := startPool(t, 2, enforcer.Options{Policies: policies, GossipKeyFile: keys})
		guest := start(t, enforcer.Options{
			Node: "envoy", PoliciesFromPeers: true, Peers: hosts[0].Gossip + "," + hosts[1].Gossip,
			GossipKeyFile: write(filepath.Join(edge, "keys"), gossipkey.Format([]gossipkey.Key{old})),
		})
		poolNames := func(want ...string) func() error {
			return func() error {
				var got []string
				for _, h := range hosts {
					var state report.State
					if err := h.get("/v1/state", &state); err != nil {
						return err
					}
					for _, g := range state.Guests {
						got = append(got, g.Namespace+"/"+g.Node)
					}
					if slices.ContainsFunc(state.Peers, func(p report.Peer) bool { return p.Address == guest.Gossip }) {
						got = append(got, "peer")
					}
				}
				slices.Sort(got)
				if !slices.Equal(got, want) {
					return fmt.Errorf("the pool names %q", got)
				}
				return nil
			}
		}
		enforcertest.Soon(t, "the guest to join", poolNames("edge/envoy", "peer", "peer"))
		guest.check("web", "alice", 10)
		hosts[0].sees("web", "alice", 0)

		for _, step := range [][]gossipkey.Key{{old, fresh}, {fresh, old}, {fresh}} {
			write(keys, gossipkey.Format(step))
			for _, h := range hosts {
				enforcertest.Soon(t, "the new keys", func() error { return h.has(step) })
			}
		}
		guest.check("web", "bob", 10)
		writePolicy(t, policies, perHour(20))
		hosts[0].sees("web", "dave", 20)
		hosts[0].check("web", "carol", 20)
		enforcertest.Soon(t, "the guest to be dropped", poolNames())
		hosts[1].sees("web", "carol", 0)
		if _, left := hosts[0].check("web", "bob", 0); left != 20 {
			t.Errorf("the guest has changed a count of the pool: %d left, want 20", left)
		}
		if _, left := guest.check("web", "carol", 0); left != 10 {
			t.Errorf("the guest has learned a policy or a count: %d left, want 10", left)
		}
	})
}
