package main

import (
	"crypto/rand"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestTheModuleWaitsForItsKeys(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		s.GossipKeyFile = filepath.Join(t.TempDir(), "keys")
		if err := p.add(s); err != nil || p.ready() {
			t.Fatalf("without keys, ready is %v: %v", p.ready(), err)
		}
		defer p.remove()
		key, err := gossipkey.New(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(s.GossipKeyFile, gossipkey.Format([]gossipkey.Key{key}), 0o600); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the enforcer to use its keys", p.ready)
	})
}

func TestKeysPending(t *testing.T) {
	for name, tc := range map[string]struct {
		file, text string // in the folder of "keys"
		want       bool
	}{
		"an empty Secret": {"..data", "", true}, "an empty file": {"keys", "\n", true},
		"a wrong name": {"gossip", "key", false}, "a wrong text": {"keys", "key", false},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, tc.file), []byte(tc.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := keysPending(filepath.Join(dir, "keys")); got != tc.want {
			t.Errorf("%s: pending is %v", name, got)
		}
		if keysPending(filepath.Join(dir, "unmounted", "keys")) {
			t.Errorf("%s: the keys in a missing folder are pending", name)
		}
	}
}

// In a hot restart, the old Envoy keeps its ports until it has drained.
func TestTheAdminPortOpensWhenItIsFree(t *testing.T) {
	old, err := net.Listen("tcp", enforcertest.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	p, s := newTestProcess(t)
	s.AdminListen = old.Addr().String()
	admit(t, started(t, p, s), asked(s, nil, "/cart"))
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the admin port", func() bool {
		resp, err := http.Get("http://" + s.AdminListen + "/metrics")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
}
