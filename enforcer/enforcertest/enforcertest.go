// Package enforcertest runs enforcers in the process of a test: on loopback, or in memory and in virtual time.
package enforcertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// Enforcer is an enforcer that runs until the test ends or calls Stop.
type Enforcer struct {
	*enforcer.Enforcer
	Options enforcer.Options // for a restart

	t      testing.TB
	cancel context.CancelFunc
	ended  chan struct{} // closed when Run has returned
}

// Start is Launch followed by AwaitReady.
func Start(t testing.TB, o enforcer.Options) *Enforcer {
	t.Helper()
	e := Launch(t, o)
	e.AwaitReady()
	return e
}

// Launch runs an enforcer, and does not wait until it is ready. Ports without an address get a free one on loopback.
// Without a log, warnings go to the output of the test, so that a failure shows whether the pool fell apart.
func Launch(t testing.TB, o enforcer.Options) *Enforcer {
	t.Helper()
	e := &Enforcer{Options: o, t: t, ended: make(chan struct{})}
	for _, address := range []*string{&o.HTTPListen, &o.RLSListen, &o.GossipListen, &o.AdminListen} {
		*address = cmp.Or(*address, "127.0.0.1:0")
	}
	if o.Log == nil {
		o.Log = slog.New(slog.NewTextHandler(newOutput(t), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", o.Node)
	}
	var err error
	if e.Enforcer, err = enforcer.New(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	// The test's context ends before the cleanups, which may still need the enforcer.
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	e.cancel = cancel
	go func() {
		defer close(e.ended)
		if err := e.Run(ctx); err != nil {
			t.Errorf("enforcer %q: %v", o.Node, err)
		}
	}()
	t.Cleanup(e.Stop)
	return e
}

// StartPool runs the enforcers node-0, node-1 and so on as one pool, and waits until all are ready. If o.Storage is set,
// each gets its own folder there.
func StartPool(t testing.TB, size int, o enforcer.Options) []*Enforcer {
	t.Helper()
	var gossip []string
	for range size {
		gossip = append(gossip, FreeAddress(t))
	}
	o.Peers = strings.Join(gossip, ",")
	var pool []*Enforcer
	for i, address := range gossip {
		own := o
		own.Node = fmt.Sprintf("node-%d", i)
		own.GossipListen = address
		if o.Storage != "" {
			own.Storage = filepath.Join(o.Storage, own.Node)
		}
		pool = append(pool, Launch(t, own))
	}
	for _, e := range pool {
		e.AwaitReady()
	}
	return pool
}

// AwaitReady waits until the enforcer answers calls.
func (e *Enforcer) AwaitReady() {
	e.t.Helper()
	front := e.Inline()
	wait.For(e.t, fmt.Sprintf("enforcer %q", e.Options.Node), func() error {
		select {
		case <-e.ended:
			return wait.Final(errors.New("it has ended"))
		default:
		}
		if !front.Ready() {
			return errors.New("it is not ready")
		}
		return nil
	})
}

// BeginStop asks the enforcer to stop, as SIGTERM does.
func (e *Enforcer) BeginStop() { e.cancel() }

// Stop stops the enforcer and waits for its end. If Run returns an error, the test fails.
func (e *Enforcer) Stop() {
	e.cancel()
	<-e.ended
}

var ports = loopback.OfProcess()

// FreeAddress returns a loopback address that is not in use. Use it only if the address must be known in advance.
func FreeAddress(t testing.TB) string {
	t.Helper()
	if n := Network(); n != nil {
		return n.FreeAddress()
	}
	address, err := ports.Free(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// PolicyFile writes policies to a new file, and returns its path for Options.Policies.
func PolicyFile(t testing.TB, policies string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(policies), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// output writes to the output of a test until the test ends. A later write would panic, and the goroutines of libraries
// may still log after Run has returned.
type output struct {
	mu sync.Mutex
	to io.Writer
}

func newOutput(t testing.TB) *output {
	o := &output{to: t.Output()}
	t.Cleanup(func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.to = io.Discard
	})
	return o
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.to.Write(b)
}
