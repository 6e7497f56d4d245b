package node_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/internal/process/network"
)

// These tests run in virtual time. A proxy in a flood can open a connection, and not write to it for many seconds.

func (r *running) dialSilently(address string) net.Conn {
	r.t.Helper()
	conn, err := network.Dial(r.t.Context(), address)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestASilentConnectionOutlastsTheTimeoutsOfProxies(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		r := start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots)})
		for port, address := range map[string]string{"gRPC": r.RLS, "HTTP": r.HTTP} {
			began := time.Now()
			_, _ = io.Copy(io.Discard, r.dialSilently(address)) // until the enforcer closes it
			if took := time.Since(began); took < 25*time.Second || took > time.Minute {
				t.Errorf("the port for %s closes a silent connection after %v", port, took)
			}
		}
	})
}

func TestASilentConnectionDoesNotHoldUpAStop(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		r := start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots)})
		r.dialSilently(r.RLS)
		if took := r.timeToStop(); took >= lifecycle.CallTime {
			t.Errorf("the stop takes %v", took)
		}
	})
}
