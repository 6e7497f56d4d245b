package node

import (
	"context"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// drain stops the front ends, as late as it can: when the kubelet stops a pod, the Service sends it calls until it has ended.
//
// The others take this enforcer's counters over at the start. It stays a member of the pool meanwhile, so it can still
// decide calls, renew and return slots, and settle costs.
func (e *Enforcer) drain(ctx context.Context, deadline time.Time) {
	e.stopping.Store(true)
	e.reportHealth()
	e.announceLeave(ctx)
	if e.listeners.rls != nil || e.listeners.http != nil {
		select {
		case <-time.After(lifecycle.NoticeTime):
		case <-ctx.Done():
		}
	}
	handOver := e.beginHandOver(deadline)
	// Streams with a slot can only run out if no new ones arrive, so they close the gRPC port early.
	handOver.awaitRecords(ctx, func() bool { return e.extProc != nil && e.extProc.AwaitedStreams() > 0 })
	// Most callers have chosen other enforcers by now, so the retry of a waiting call does not come back here.
	e.runner.Drain()
	e.stopGRPC(ctx, deadline)
	handOver.awaitRecords(ctx, func() bool { return false })
	e.stopHTTP(ctx)
}

// stopHTTP finishes the calls in progress, and accepts no new ones.
func (e *Enforcer) stopHTTP(ctx context.Context) {
	calls, cancel := context.WithTimeout(context.WithoutCancel(ctx), lifecycle.CallTime)
	defer cancel()
	if err := e.http.Shutdown(calls); err != nil {
		e.opts.Log.Warn("some HTTP calls were cut off", "error", err)
		_ = e.http.Close()
	}
}

// stopGRPC does the same for gRPC. Streams with a slot, an upload or a pending cost have until the deadline.
func (e *Enforcer) stopGRPC(ctx context.Context, deadline time.Time) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		defer panics.Recover()
		e.grpc.GracefulStop()
	}()
	stopsWithin := func(d time.Duration) bool {
		select {
		case <-stopped:
			return true
		case <-time.After(d):
			return false
		}
	}
	if stopsWithin(lifecycle.StreamTime) {
		return
	}
	if e.extProc != nil {
		e.extProc.EndStreams()
	}
	// The streams use this time to end, or to say that they must finish. It begins only now, so that a pause cannot skip it.
	if stopsWithin(lifecycle.CloseTime) {
		return
	}
	if e.extProc != nil {
		e.drainStreams(ctx, deadline, stopped)
	}
	e.grpc.Stop()
	<-stopped
}

// drainStreams ends all gRPC calls except the awaited streams. Those have until the deadline. Stopped is closed when the
// gRPC server has no connection left.
func (e *Enforcer) drainStreams(ctx context.Context, deadline time.Time, stopped <-chan struct{}) {
	e.extProc.CloseOtherConnections()
	if e.extProc.AwaitedStreams() > 0 {
		e.opts.Log.Info("waiting for requests that have a slot, an upload or a cost from the response", "requests", e.extProc.AwaitedStreams(), "until", deadline)
	}
	why := e.awaitStreams(ctx, deadline)
	if why != "" {
		e.opts.Log.Warn("open requests are charged like aborted ones; uploads and WebSockets end, and so do requests with a slot unless Envoy fails open",
			"requests", e.extProc.AwaitedStreams(), "reason", why)
	}
	e.extProc.EndAwaitedStreams()
	select {
	case <-stopped:
	case <-time.After(lifecycle.CloseTime):
	}
}

// awaitStreams waits until those streams have ended, and returns "". If it gives up, it returns the reason.
func (e *Enforcer) awaitStreams(ctx context.Context, deadline time.Time) string {
	poll := time.NewTicker(lifecycle.PollInterval)
	defer poll.Stop()
	aloneSince := time.Now()
	for e.extProc.AwaitedStreams() > 0 {
		if e.othersServe.Load() {
			aloneSince = time.Now()
		}
		switch {
		case ctx.Err() != nil:
			return "a server has failed"
		case time.Now().After(deadline):
			return "the drain time is over: raise --drain-time, or spec.drainTime of the pool"
		case time.Since(aloneSince) >= lifecycle.AloneTime:
			return "no other enforcer takes calls: run several, and stop one at a time"
		}
		<-poll.C
	}
	return ""
}
