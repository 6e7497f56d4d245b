package node_test

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// The manager rotates a key in steps. Each step reaches one enforcer before the other, and the
// two can always read each other's messages.
func TestCountsAreSharedWhileTheKeyRotates(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		folder := t.TempDir()
		policies := filepath.Join(folder, "web.yaml")
		writePolicy(t, policies, perHour(10))
		var old, fresh gossipkey.Key
		for _, k := range []*gossipkey.Key{&old, &fresh} {
			var err error
			if *k, err = gossipkey.New(rand.Reader); err != nil {
				t.Fatal(err)
			}
		}
		files := []string{filepath.Join(folder, "a"), filepath.Join(folder, "b")}
		give := func(i int, keys []gossipkey.Key) {
			t.Helper()
			if err := os.WriteFile(files[i], gossipkey.Format(keys), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		gossip := []string{enforcertest.FreeAddress(t), enforcertest.FreeAddress(t)}
		var pool []*running
		for i := range files {
			give(i, []gossipkey.Key{old})
			pool = append(pool, launch(t, enforcer.Options{
				Node: fmt.Sprintf("node-%d", i), Policies: policies, Peers: gossip[0] + "," + gossip[1], GossipListen: gossip[i], GossipKeyFile: files[i],
			}))
		}
		for _, e := range pool {
			e.AwaitReady()
		}
		shared := func(client string) {
			t.Helper()
			for i := range pool {
				name := fmt.Sprintf("%s-%d", client, i)
				pool[i].check("web", name, 10)
				pool[1-i].sees("web", name, 0)
			}
		}
		for step, keys := range [][]gossipkey.Key{{old}, {old, fresh}, {fresh, old}, {fresh}} {
			for i, e := range pool {
				give(i, keys)
				enforcertest.Soon(t, "the new keys", func() error { return e.has(keys) })
				shared(fmt.Sprintf("client-%d-%d", step, i))
			}
		}
	})
}

func TestAPoolWithoutAKeyGetsOneInARollout(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 2, enforcer.Options{Policies: enforcertest.PolicyFile(t, perHour(10))})
		left := int64(10)
		shared := func() {
			t.Helper()
			for i := range pool {
				pool[i].check("web", "alice", 1)
				left--
				pool[1-i].sees("web", "alice", left)
			}
		}
		const key = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"
		for i, old := range pool {
			old.Stop()
			o := old.Options
			o.GossipKeyFile = filepath.Join(t.TempDir(), "keys")
			writePolicy(t, o.GossipKeyFile, "plain\n"+key)
			pool[i] = start(t, o)
			shared()
		}
		for _, text := range []string{key + "plain\n", key} {
			keys, err := gossipkey.Parse([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range pool {
				writePolicy(t, e.Options.GossipKeyFile, text)
				enforcertest.Soon(t, "the new keys", func() error { return e.has(keys) })
			}
			shared()
		}
	})
}

func TestPeersNeedAKeyExceptOnLoopback(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys")
	writePolicy(t, keys, "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	policies := enforcertest.PolicyFile(t, perHour(10))
	const peer = "127.0.0.1:1" // these enforcers never run
	for name, c := range map[string]struct {
		options enforcer.Options
		starts  bool
	}{
		"peers":           {enforcer.Options{Policies: policies, Peers: peer}, false},
		"a guest":         {enforcer.Options{PoliciesFromPeers: true, Peers: peer}, false},
		"the drop-in":     {enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: t.TempDir()}, Peers: peer}, false},
		"an Open pool":    {enforcer.Options{Policies: policies, Peers: peer, Protection: "Open"}, false},
		"with a key":      {enforcer.Options{Policies: policies, Peers: peer, GossipKeyFile: keys}, true},
		"on loopback":     {enforcer.Options{Policies: policies, Peers: peer, GossipListen: "127.0.0.1:0"}, true},
		"a lone enforcer": {enforcer.Options{Policies: policies}, true},
	} {
		o := c.options
		o.GossipListen = cmp.Or(o.GossipListen, ":0")
		o.HTTPListen = enforcer.Off
		o.RLSListen = enforcer.Off
		o.AdminListen = enforcer.Off
		o.MaxKeys = maxKeys
		e, err := enforcer.New(t.Context(), o)
		if err == nil {
			_ = e.Close()
		}
		if starts := err == nil; starts != c.starts || err != nil && !strings.Contains(err.Error(), "--gossip-key-file") {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

func TestALoneEnforcerWithoutAKeyOpensNoMessage(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(10))
		lone := start(t, enforcer.Options{Node: "lone", Policies: policies})
		launch(t, enforcer.Options{Node: "stranger", Policies: policies, Peers: lone.Gossip})
		enforcertest.Soon(t, "a dropped message", func() error {
			if !regexp.MustCompile(`reason="unsealed"} [1-9]`).MatchString(lone.metrics()) {
				return errors.New("there is none")
			}
			return nil
		})
	})
}

// has returns nil if an enforcer reports exactly these keys.
func (r *running) has(keys []gossipkey.Key) error {
	var state report.State
	if err := r.get("/v1/state", &state); err != nil {
		return err
	}
	var want []string
	for _, k := range keys {
		want = append(want, k.String())
	}
	if !slices.Equal(state.GossipKeys, want) {
		return fmt.Errorf("it has %v, want %v", state.GossipKeys, want)
	}
	return nil
}
