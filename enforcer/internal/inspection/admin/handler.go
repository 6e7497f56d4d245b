// Package admin serves the admin port of an enforcer: metrics, health, the enforcer's state, and
// answers to operators about policies and counters.
package admin

import (
	"cmp"
	"iter"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Options configure a handler. All fields are required, unless marked otherwise.
type Options struct {
	// Registry has the metrics.
	Registry *prometheus.Registry

	// Ready returns nil if the enforcer is ready, and otherwise the reason why not.
	Ready func() error

	// Notice returns a problem that does not affect readiness, or "". GET /readyz appends it to
	// its answer. Optional.
	Notice func() string

	// State describes the enforcer. It may omit the policies if the current document's digest is
	// in known.
	State func(known []string) report.State

	// Requests returns the latest requests of a domain, or of all domains for "".
	Requests func(domain string, limit int) *inspect.Requests

	// Stored lists the stored counts. It is nil if the enforcer does not store them.
	Stored iter.Seq[*inspect.Stored]

	// Shares returns the clients of limits with algorithm FairShare or keyVisibility: Plain. Optional.
	Shares func() *inspect.Shares

	// Recent returns the clients that were recently denied or shown. Optional, and it may return nil.
	Recent func() *inspect.Recent

	// Inspect answers questions about policies and counters.
	Inspect Inspector

	// Records serves backups and restores. Optional.
	Records Records

	// Console serves the page with the figures of the pool. Optional.
	Console http.Handler

	// Profiles serves the paths below /debug/pprof/. Optional.
	Profiles http.Handler

	// Guard checks the callers of all paths except the probes, /metrics and the console's static
	// files. Optional: without it, everyone may do everything.
	Guard Guard

	// Owner returns the namespace of a domain's policies, or "" without any. Optional: without it, a
	// caller that may see one namespace sees no domain.
	Owner func(domain string) string

	// Log receives resets, backups and restores, with their callers. Optional.
	Log *slog.Logger
}

// viewOf returns what the caller of r may see.
func (o *Options) viewOf(r *http.Request) view { return view{o, callerOf(r).Namespace} }

// New returns a handler for these paths:
//
//   - GET /metrics
//   - GET /healthz: always 200
//   - GET /readyz: 200, or 503 with the reason while the enforcer is not ready
//   - GET /v1/state, /v1/requests, /v1/shares and /v1/stored
//   - GET /, /console/ and /v1/figures: the console
//   - POST /v1/explain, /v1/try and /v1/keys: questions to the Inspector
//   - PUT /v1/keys: resets a counter
//   - /v1/records and the paths below it: see package backup
//   - GET /debug/pprof/ and the paths below it: Profiles
func New(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Registry, promhttp.HandlerOpts{Registry: o.Registry}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { text(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		code := http.StatusOK
		line := "ok"
		if err := o.Ready(); err != nil {
			code = http.StatusServiceUnavailable
			line = err.Error()
		}
		if o.Notice != nil {
			if notice := o.Notice(); notice != "" {
				line += "; " + notice
			}
		}
		text(w, code, line)
	})
	mux.HandleFunc("GET /v1/state", func(w http.ResponseWriter, r *http.Request) {
		jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, o.viewOf(r).state(r.URL.Query()[report.Known]))
	})
	mux.HandleFunc("GET /v1/requests", showRequests(&o))
	mux.HandleFunc("GET /v1/stored", showStored(o.Ready, o.Stored))
	mux.HandleFunc(profilesRoute, showProfiles(&o))
	if o.Shares != nil {
		mux.HandleFunc("GET /v1/shares", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("recent") == "true" { // a path of its own would need new permissions
				jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, &inspect.Shares{Recent: o.viewOf(r).recent()})
				return
			}
			jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, o.viewOf(r).shares())
		})
	}
	if o.Console != nil {
		for _, path := range []string{"/{$}", "/console/", "/v1/figures"} {
			mux.Handle("GET "+path, o.Console)
		}
	}
	log := &audit{log: cmp.Or(o.Log, slog.New(slog.DiscardHandler))}
	if o.Records != nil {
		handleRecords(mux, o.Ready, o.Records, log)
	}
	handle(mux, &o, log)
	if o.Guard != nil {
		return guarded(o.Guard, mux)
	}
	return mux
}

// text writes a line. It ignores errors, because a client that left needs no answer.
func text(w http.ResponseWriter, code int, line string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(line + "\n"))
}
