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
	"github.com/sluice-dev/sluice/enforcer/internal/storage/dbsync"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Run answers calls until ctx ends or a server fails. When ctx ends, it reports that the
// enforcer is not ready, finishes the calls in progress, reports its last usage to its peers,
// and returns nil. Streams of ext_proc with a slot, and very many records, can delay that by Options.DrainTime.
//
// Run also fails if the machine's clock was too far ahead to join the pool, and has been set back. Create a new Enforcer then.
// A guest that is called through Check and the like waits instead.
func (e *Enforcer) Run(ctx context.Context) error {
	a := e.Addresses()
	e.logEvent("starting", "denial_log", e.opts.DenialLog > 0, "node", e.opts.Node, "version", e.opts.Version,
		"rls", a.RLS, "http", a.HTTP, "gossip", a.Gossip, "admin", a.Admin)

	if e.membership == nil { // without peers there is nothing to wait for
		e.engine.SetView(e.clock.Now(), gossip.View{Expected: 1})
		e.open(false, false)
	}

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
	start(func() error { e.withAgreedTime(background, func() { e.announce(background) }); return nil })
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

// announce opens the front ends when the enforcer is ready, and reports that to gRPC
// health probes.
func (e *Enforcer) announce(ctx context.Context) {
	if !e.awaitCounts(ctx) {
		return
	}
	e.opts.Log.Info("ready")
	e.reporter.CheckPool()
	if e.incomplete.Load() {
		e.opts.Log.Warn("started without the counts of some peers, which did not arrive in time; clients may exceed their limits until they do")
	}
	if e.engine.Records().Lacking() {
		e.opts.Log.Warn("started without the stored counts: " + dbsync.WithoutCounts)
	}
	e.reportHealth()
}

// reportHealth tells gRPC health probes whether the enforcer is ready.
func (e *Enforcer) reportHealth() {
	e.healthMu.Lock()
	defer e.healthMu.Unlock()
	e.rls.SetServing(e.ready() == nil)
}

// open opens the front ends if the enforcer has policies and the tables that it can get, and has its
// peers' counts or has waited long enough for them. It reports whether they are open. Without policies
// the enforcer would admit every request, and callers couldn't tell. Once open, the front ends stay
// open, even if peers become unreachable. handingOver means that records are still arriving, or that a peer is stopping,
// while another enforcer takes the calls.
func (e *Enforcer) open(waited, handingOver bool) bool {
	if e.opened.Load() {
		return true
	}
	e.hearOfCounts() // early, so that it does not refuse the keys that it gets by joining
	joined := e.engine.Joined()
	if e.engine.Snapshot() == nil || !waited && !joined {
		return false
	}
	if !e.checkpoints.Settled() || !e.storage.restore(e.clock.Now()) || !e.dataSettled() {
		return false
	}
	if handingOver { // checked last, because an owner answers nothing until its storage is restored
		return false
	}
	e.incomplete.Store(!joined || e.engine.Report().Gossip.Incomplete)
	e.opened.Store(true)
	return true
}

// dataSettled reports whether the enforcer has the tables, files and stored counts that it can get.
func (e *Enforcer) dataSettled() bool {
	if !e.tables.settled() || e.hasQuestions() && !e.heardPeers() || e.hasRejectedFile() {
		return false
	}
	e.hearOfCounts() // the last answer may have come just now
	return true
}

// noteWaiting sets why the front ends are closed, and logs each new reason.
func (e *Enforcer) noteWaiting(why string) {
	if before := e.waiting.Swap(&why); before == nil || *before != why {
		e.opts.Log.Info("not ready yet", "reason", why)
	}
}

// ready returns nil if the enforcer is ready, and otherwise the reason why not. It is never
// ready before the front ends are open.
func (e *Enforcer) ready() error {
	if e.limitsHealth != nil {
		if err := e.limitsHealth(); err != nil {
			return err
		}
	}
	switch {
	case e.stopping.Load():
		return errors.New("stopping")
	case e.opened.Load():
		return nil
	case !e.hasAgreedTime():
		return e.clockProblem()
	case e.engine.Snapshot() == nil:
		return errors.New("this enforcer has no policy document yet")
	case e.awaitsStop.Load():
		return errAwaitsStop
	}
	if why := e.waiting.Load(); why != nil {
		return errors.New(*why)
	}
	if c := e.checkpoints.Report(); c != nil && c.Restoring && c.Problem != "" {
		return errors.New("cannot read the saved usage: " + c.Problem)
	}
	return errors.New("waiting for the counts of the peers")
}
