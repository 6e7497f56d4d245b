package node_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// olderPeer is a member of a pool that only tells its time.
type olderPeer struct {
	address string
	ahead   atomic.Int64 // a time.Duration
}

func (*olderPeer) Tick(limit.Instant, gossip.Outbox) limit.Span               { return limit.Second }
func (*olderPeer) Receive(limit.Instant, string, []byte, gossip.Outbox) error { return nil }
func (*olderPeer) Flush(limit.Instant, gossip.Outbox)                         {}

func (p *olderPeer) now() limit.Instant {
	return limit.InstantOf(time.Now()).Add(limit.Span(p.ahead.Load()))
}

func startOlderPeer(t *testing.T, ahead time.Duration) *olderPeer {
	p := &olderPeer{address: enforcertest.FreeAddress(t)}
	p.ahead.Store(int64(ahead))
	link, err := transport.Listen(transport.Options{Listen: p.address, Node: p, Now: p.now, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = link.Run(t.Context()) }()
	go func() {
		for {
			select {
			case <-t.Context().Done():
				return
			case conn := <-link.Membership().Streams():
				_, _ = conn.Read(make([]byte, 1))
				_, _ = conn.Write(clock.Reading{Role: clock.Member, Time: p.now(), Wall: p.now(), Name: "older"}.Encode())
				_ = conn.Close()
			}
		}
	}()
	return p
}

func (p *olderPeer) newcomer(t *testing.T) enforcer.Options {
	own := enforcertest.FreeAddress(t)
	return enforcer.Options{Node: "new", Policies: enforcertest.PolicyFile(t, perHour(5)), GossipListen: own, Peers: own + "," + p.address}
}

// awaitRefusal waits for longer than an enforcer waits for its peers, and checks that it is still not ready, and says why.
func (r *running) awaitRefusal(t *testing.T, want string) {
	t.Helper()
	<-time.After(time.Minute)
	resp, err := http.Get("http://" + r.Admin + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if why, _ := io.ReadAll(resp.Body); resp.StatusCode == http.StatusOK || !strings.Contains(string(why), want) {
		t.Fatalf("/readyz says %d %q, want %q", resp.StatusCode, why, want)
	}
}

func TestAnEnforcerIsNotReadyWhileItsClockDiffers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		peer := startOlderPeer(t, 2*time.Hour)
		e := launch(t, peer.newcomer(t))
		e.awaitRefusal(t, `2h0m0s behind that of "older"`)
		var state report.State
		if err := e.get("/v1/state", &state); err != nil || fmt.Sprint(state.WrongClocks) != "map[new:-7200]" {
			t.Errorf("the state has the wrong clocks %v: %v", state.WrongClocks, err)
		}
		e.hasMetric("sluice_wrong_clocks 1")
		peer.ahead.Store(0)
		e.AwaitReady()
	})
}

// Otherwise its next start would begin at that time.
func TestARefusedEnforcerStoresNoTime(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := startOlderPeer(t, -2*time.Hour).newcomer(t)
		o.Storage = t.TempDir()
		start(t, enforcer.Options{Node: o.Node, Policies: o.Policies, Storage: o.Storage}).Stop()
		<-time.After(time.Minute)
		began := time.Now()
		e := launch(t, o)
		e.awaitRefusal(t, `ahead of that of "older"`)
		e.Stop()
		store := counts.Open(o.Storage, maxKeys, slog.New(slog.DiscardHandler))
		defer store.Close()
		if at := store.Latest().Time(); !at.Before(began) {
			t.Errorf("the volume has the time %v, from after the start at %v", at, began)
		}
	})
}
