package node

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/traces"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/denialsync"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

// This file sets up the log of denials and the traces.

func (o *Options) validateDenialLog(wrong func(format string, args ...any)) {
	if o.DenialLog < 0 || o.DenialLog > denials.MaxRate {
		wrong("--denial-log %d: write the most lines per second, from 1 to %d, or 0 for no log", o.DenialLog, denials.MaxRate)
	}
}

// openDenials creates the log of denials, even if it is off: the host of a guest may turn it on.
func (e *Enforcer) openDenials() {
	o := denials.Options{Rate: e.opts.DenialLog, Node: e.opts.Node, Now: e.clock.Now, Log: e.opts.Log}
	if !e.opts.Ratelimit.on() {
		o.Engine = e.engine.Inspector()
	}
	if p := &e.opts.Postgres; p.on() && o.Rate > 0 {
		e.denialWriter = denialsync.New(p.source(), p.Pool, o.Log)
		o.Store = e.denialWriter.Add
	}
	e.denials = denials.New(o)
}

// runDenials writes the log of denials until ctx ends. The database gets the last sums too.
func (e *Enforcer) runDenials(ctx context.Context) {
	var writer sync.WaitGroup
	defer writer.Wait()
	writing, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	if e.denialWriter != nil {
		writer.Go(panics.Func(func() { e.denialWriter.Run(writing) }))
	}
	e.denials.Run(ctx)
}

// startTraces only logs a wrong setting. Platforms put these variables into all pods, and limits matter more than traces.
func (e *Enforcer) startTraces(ctx context.Context) {
	o := &e.opts
	if !o.Traces {
		return
	}
	// An endpoint in the environment may have been set for Envoy, or for the envoyproxy/ratelimit that this enforcer replaces.
	shared := o.Ratelimit.on() || o.RLSListen == Off && o.HTTPListen == Off
	var err error
	e.tracer, err = traces.Start(ctx, traces.Options{Node: o.Node, Version: o.Version, Log: o.Log, Explicit: shared})
	if err != nil {
		o.Log.Error("traces are off", "error", err)
	}
}

// runTraces exports the last spans when ctx ends.
func (e *Enforcer) runTraces(ctx context.Context) {
	<-ctx.Done()
	if err := e.tracer.Stop(ctx); err != nil {
		e.opts.Log.Warn("the last spans were not exported", "error", err)
	}
}

// explains reports whether traces or the log of denials are on, or whether a guest's pool may turn that log on.
func (e *Enforcer) explains() bool {
	return e.tracer != nil || e.opts.DenialLog > 0 || e.opts.PoliciesFromPeers
}

// withCallHeaders passes on the IDs in the headers of a call, if anything needs them.
func (e *Enforcer) withCallHeaders(h http.Handler) http.Handler {
	if !e.explains() {
		return h
	}
	withHeaders := traces.WithHeaders(h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.tracer != nil || e.denials.On() { // the pool of a guest can turn the log on and off
			withHeaders.ServeHTTP(w, r)
		} else {
			h.ServeHTTP(w, r)
		}
	})
}

// explainer returns the call.Frontend.Explain of a front end, or nil.
func (e *Enforcer) explainer(frontend string) func(*request.Request, *request.Answer, call.Timing) {
	if !e.explains() {
		return nil
	}
	return func(req *request.Request, ans *request.Answer, t call.Timing) {
		var id trace.TraceID
		if e.tracer != nil && t.Began != 0 {
			id = e.tracer.Record(frontend, req, ans, e.clock.Now().Sub(t.Began), t.Peers)
		}
		if e.denials.On() {
			e.denials.Record(req, ans, id)
		}
	}
}

// logEvent logs a start, a stop or a change of the pool. With a denial log it ignores the level, because kubectl sluice why
// needs these lines to tell whether logs are missing.
func (e *Enforcer) logEvent(message string, args ...any) {
	if e.opts.DenialLog == 0 {
		e.opts.Log.Info(message, args...)
		return
	}
	line := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	line.Add(args...)
	_ = e.opts.Log.Handler().Handle(context.Background(), line) // there is no other place to report it
}
