package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/apiserver"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Run answers calls until ctx ends or a server fails. When ctx ends, it reports that the
// enforcer is not ready, finishes the calls in progress, reports its last usage to its peers,
// and returns nil. Streams of ext_proc with a slot or a pending cost, and very many records, can delay that by
// Options.DrainTime.
//
// Run also fails if the machine's clock was too far ahead to join the pool, and has been set back. Create a new Enforcer then.
// A guest that is called through Check and the like waits instead.
func (e *Enforcer) Run(ctx context.Context) error {
	a := e.Addresses()
	e.logEvent("starting", "denial_log", e.opts.DenialLog > 0, "node", e.opts.Node, "version", e.opts.Version,
		"rls", a.RLS, "http", a.HTTP, "gossip", a.Gossip, "admin", a.Admin)

	if e.membership == nil { // without peers there is nothing to wait for
		e.engine.Driver().SetView(e.clock.Now(), gossip.View{Expected: 1})
	}
	starting := &starter{e: e}
	starting.poll()

	// The background work continues while the front ends drain.
	background, stop := context.WithCancel(apiserver.Quiet(context.WithoutCancel(ctx), e.opts.Log))
	defer stop()
	g, background := errgroup.WithContext(background)
	start := func(work func() error) {
		g.Go(func() error {
			defer panics.Recover()
			return work()
		})
	}
	start(func() error { return e.transport.Run(background) })
	start(func() error { return e.meet(background) })
	start(func() error { e.limitsLoader.Run(background); return nil })
	start(func() error { e.cache.Run(background); return nil })
	start(func() error { e.keys.Run(background); return nil })
	start(func() error { e.withAgreedTime(background, func() { e.storage.run(background, e.clock) }); return nil })
	start(func() error { e.withAgreedTime(background, func() { e.checkpoints.Run(background) }); return nil })
	start(func() error { e.tables.run(background); return nil })
	start(func() error { e.askPeers(background); return nil })
	start(func() error { e.watchCutOffs(background); return nil })
	start(func() error { e.tls.Run(background); return nil })
	start(func() error { e.verifyTokens(background); return nil })
	start(func() error { e.console.Run(background); return nil })
	start(func() error { e.reporter.Sidecar.Run(background); return nil })
	start(func() error { e.runDenials(background); return nil })
	start(func() error { e.runTraces(background); return nil })
	start(func() error { starting.run(background); return nil })
	start(func() error { e.watchClocks(background); return nil })
	start(func() error { return served("admin", serve(e.admin, e.listeners.admin)) })
	start(func() error { return served("http", serve(e.http, e.listeners.http)) })
	start(func() error { return served("rls", serveGRPC(e.grpc, e.listeners.rls)) })

	select {
	case <-ctx.Done():
		e.opts.Log.Info("stopping")
	case <-background.Done(): // a server failed
	}
	drainEnds := time.Now().Add(e.opts.DrainTime)
	e.drain(background, drainEnds)
	if e.guest != nil {
		e.guest.Flush()
	}
	e.saveUnlessTaken(background, e.othersServe.Load()) // a hand-over without takers may last until the pod is killed
	e.leave(background, drainEnds)
	stop()
	err := errors.Join(e.admin.Close(), g.Wait(), e.stopStorage())
	e.logEvent("stopped", "node", e.opts.Node)
	return err
}

// serve answers until the server is closed. It does nothing without a listener.
func serve(s *http.Server, l net.Listener) error {
	switch {
	case l == nil:
		return nil
	case s.TLSConfig == nil:
		return s.Serve(l)
	}
	return s.ServeTLS(l, "", "")
}

func serveGRPC(s *grpc.Server, l net.Listener) error {
	if l == nil {
		return nil
	}
	return s.Serve(l)
}

// served ignores the errors that servers return after a normal stop.
func served(name string, err error) error {
	if err == nil || errors.Is(err, http.ErrServerClosed) || errors.Is(err, grpc.ErrServerStopped) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("%s server: %w", name, err)
}
