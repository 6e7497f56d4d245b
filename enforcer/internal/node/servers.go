package node

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/caller"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/certificate"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/extproc"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/handshake"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/limitsgrpc"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/overload"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/preface"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/reset"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/observe"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/sidecar"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/state"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/request"
)

// oneWay says that a port with TLS asks clients for no certificate.
const oneWay = false

// newServers creates the servers of all ports except gossip.
func (e *Enforcer) newServers() (err error) {
	e.registry = prometheus.NewRegistry()
	if e.observer, err = observe.New(e.engine.Inspector(), e.clock.Now, e.registry, e.opts.Log); err != nil {
		return err
	}
	if e.callers, err = e.newCallers(); err != nil {
		return err
	}
	e.reporter = e.newReporter()
	e.console = e.reporter.NewConsole()
	e.notePolicies()
	e.limits = e.newLimits(nil)
	return errors.Join(
		e.mode.newServers(), e.reporter.Register(e.registry),
		e.registry.Register(collectors.NewGoCollector()),
		e.registry.Register(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})),
	)
}

// notePolicies makes a trial count from the moment at which it has changed. Policies from files are older than the console.
func (e *Enforcer) notePolicies() {
	if e.console != nil {
		e.observer.Roster.ForgetDenials(e.console.NotePolicies())
	}
}

func (e *Enforcer) newReporter() *state.Reporter {
	r := &state.Reporter{
		Node: e.opts.Node, Version: e.opts.Version, Revision: e.opts.Revision, Started: e.started, Now: e.clock.Now, Log: e.opts.Log,
		Engine: e.engine.Inspector(), Transport: e.transport, Observer: e.observer, Clocks: e.clocks, Membership: e.membership, Host: e.host,
		Keys: e.keys, TLS: e.tls, APIServer: e.apiServer, Cache: e.cache, Sidecar: &sidecar.Watcher{Admin: e.opts.SidecarAdmin, Log: e.opts.Log},
		Ready: e.ready, Rejected: e.limitsLoader.Rejected, Incomplete: e.isIncomplete, Tables: e.tables.report,
		Checkpoints: e.checkpoints,
	}
	if p := e.opts.Protection; p.AtLeastBaseline() {
		r.Protection = string(p)
	}
	if e.storage != nil {
		r.Store = e.storage
	} else if reason := e.opts.NoStorageReason; reason != "" {
		r.Store = missingStorage(reason)
	}
	return r
}

// frontend returns the call path of a front end. Metrics have its name as a label.
func (e *Enforcer) frontend(name string) *call.Frontend {
	return &call.Frontend{
		Engine: e.engine, Runner: e.runner, Record: e.observer.Recorder(name), Explain: e.explainer(name), NoteUnread: e.observer.UnreadUsage(name),
	}
}

// newLimits returns the gRPC service Limits. With nil for callers it trusts all.
func (e *Enforcer) newLimits(callers *caller.Frontend) *limitsgrpc.Service {
	service := limitsgrpc.New(e.frontend("client"), callers, e.observer.Latency.Observer("client"))
	service.Status = e.statusOf
	return service
}

// newThrottle returns the throttle for all calls. An enforcer without ports never delays a call, which may be on a worker thread of Envoy.
func (e *Enforcer) newThrottle() *overload.Throttle {
	calls := overload.New()
	if e.listeners.rls != nil || e.listeners.http != nil {
		e.runner.Yield = func(c request.Caller) {
			if ctx, ok := c.(context.Context); ok {
				overload.AwaitCancellation(ctx)
			}
			calls.Yield()
		}
	}
	return calls
}

func (e *Enforcer) admission(frontend string) *overload.Filter {
	refused := e.observer.Refused
	return overload.NewFilter(&e.opened, refused.Counter(frontend, admin.Starting), refused.Counter(frontend, admin.Overload))
}

// newRLS creates the gRPC server behind a throttle. A non-nil service answers Envoy in place of the policies.
func (e *Enforcer) newRLS(calls *overload.Throttle, service rlsv3.RateLimitServiceServer) {
	o := rls.Options{
		Decider: e.frontend("rls"), Service: service, TLS: e.callerTLS("h2"), OmitXRateLimit: e.opts.OmitXRateLimit,
		Authorizer: e.callers.Frontend("rls"),
		NamesLimit: e.denials.On,
		Observe:    e.observer.Latency.Observer("rls"),
		Report:     func(p rls.Problem, proxy netip.Addr) { e.observer.Problem(httpcheck.Problem(p), proxy) },
		ServerOptions: []grpc.ServerOption{
			grpc.InTapHandle(overload.Tap(e.admission("rls"), e.admission("extproc"))),
			grpc.ConnectionTimeout(handshake.Timeout),
		},
	}
	if e.listeners.rls != nil {
		e.listeners.rls = calls.Listen(e.listeners.rls)
		if e.opts.TLSPermissive {
			e.listeners.rls = certificate.Either(e.listeners.rls, o.TLS)
			o.TLS = nil
		}
		e.listeners.rls = handshake.Listen(e.listeners.rls)
	}
	if e.extProc != nil {
		o.ServerOptions = append(o.ServerOptions, grpc.Creds(e.extProc.Credentials(o.TLS)))
		o.TLS = nil
	}
	e.rls = rls.New(o)
	e.grpc = e.rls.GRPC()
}

// newExtProc creates the service for Envoy's ext_proc filter. Call it before newRLS.
func (e *Enforcer) newExtProc() {
	e.extProc = extproc.New(extproc.Options{
		Frontend: e.frontend("extproc"), Callers: e.callers.Frontend("extproc"), OmitXRateLimit: e.opts.OmitXRateLimit,
		Observe: e.observer.Latency.Observer("extproc"), Report: e.observer.WrongHook, Status: e.statusOf, NamesLimit: e.denials.On,
		Overloaded: e.observer.Refused.Counter("extproc", admin.Overload).Inc, Undecided: e.observer.Undecided.Count, NoteBody: e.observer.NoteBody,
	})
}

// newHTTP returns the server of the HTTP port, behind a throttle.
func (e *Enforcer) newHTTP(calls *overload.Throttle) *http.Server {
	// The handshake prefers HTTP/1.1. With HTTP/2, an answer can arrive before Traefik's retry middleware has learned
	// that the call was sent. It then drops the status of a denial, and passes the body on with 200.
	config := e.callerTLS("http/1.1", "h2")
	if e.listeners.http != nil {
		e.listeners.http = reset.Listen(calls.Listen(e.listeners.http))
		if e.opts.TLSPermissive {
			e.listeners.http = certificate.Either(e.listeners.http, e.callerTLS("http/1.1"))
			config = nil
		}
	}
	front := e.frontend("http")
	checks := httpcheck.New(httpcheck.Options{
		Decider: front, Holder: httpHolder{front}, Balances: httpHolder{front}.Balances, Node: e.opts.Node,
		Authorizer:     e.callers.Frontend("http"),
		OutlastsCaller: overload.OutlastsCaller,
		TrustedProxies: e.opts.TrustedProxies, TrustedHops: e.opts.TrustedHops, Headers: httpcheck.Headers(e.opts.AuthHeaders),
		Report: e.observer.Problem, Observe: e.observer.Latency.Observer("http"), Status: e.statusOf,
	})
	routes := func(w http.ResponseWriter, r *http.Request) { // a ServeMux would redirect the paths of forward auth
		if e.stopping.Load() { // a call that meets the shutdown on a reused connection is lost
			w.Header().Set("Connection", "close")
		}
		if r.URL.Path == "/json" {
			e.rls.ServeHTTP(w, r)
			return
		}
		checks.ServeHTTP(w, r)
	}
	server := e.newHTTPServer(config, reset.Handler(e.admission("http").Handler(e.withCallHeaders(httpcheck.RefusePages(http.HandlerFunc(routes))))))
	server.ConnContext = reset.ConnContext
	server.ConnState = reset.ConnState
	if e.tls != nil {
		preface.Accept(server)
	}
	return server
}

// newHTTPServer returns a server that limits how long and how much a client can send. With nil
// for c it uses plain text. Errors of clients, such as an aborted handshake, are logged at
// level debug.
func (e *Enforcer) newHTTPServer(c *tls.Config, h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, TLSConfig: c, ReadHeaderTimeout: handshake.Timeout, ReadTimeout: handshake.Timeout + 5*time.Second,
		IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(e.opts.Log.Handler(), slog.LevelDebug),
	}
}
