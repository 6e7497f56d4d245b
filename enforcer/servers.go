package enforcer

import (
	"errors"
	"net/http"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"google.golang.org/grpc"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/admin"
	"github.com/sluice-dev/sluice/enforcer/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/internal/certificate"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

// These say whether a port with TLS asks clients for a certificate.
const mutual, oneWay = true, false

// instruments record the calls of all front ends.
type instruments struct {
	registry *prometheus.Registry
	latency  *admin.Latency
	refused  *admin.Refused
	watch    *observer
}

func (e *Enforcer) newInstruments() (*instruments, error) {
	registry := prometheus.NewRegistry()
	latency, latencyErr := admin.NewLatency(registry)
	refused, refusedErr := admin.NewRefused(registry)
	watch, watchErr := newObserver(e, registry)
	return &instruments{registry, latency, refused, watch}, errors.Join(
		latencyErr, refusedErr, watchErr, registry.Register(admin.NewCollector(e.counts)),
		registry.Register(collectors.NewGoCollector()),
		registry.Register(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})),
	)
}

// frontend returns the call path of a front end.
func (e *Enforcer) frontend(i *instruments, name string) *call.Frontend {
	return &call.Frontend{Engine: e.engine, Runner: e.runner, Record: i.watch.recorder(name, i.refused.Counter(name, admin.CallerGone))}
}

// serve creates the servers of all ports except gossip.
func (e *Enforcer) serve() error {
	i, err := e.newInstruments()
	if err != nil {
		return err
	}
	e.newInline = func() *Inline {
		p := &Inline{frontend: e.frontend(i, "envoy"), clock: e.clock, opened: &e.opened}
		if e.listeners.admin != nil {
			p.observe = i.latency.Observer("envoy")
		}
		return p
	}
	e.limits = newLimitsService(e.frontend(i, "client"), i.latency.Observer("client"))
	e.rls = e.newRLS(i)
	e.grpc = e.rls.GRPC()
	if d := e.dropIn; d != nil {
		e.http = e.newHTTPServer(nil, d.handler(e.newAdmission(i.refused, "http").handler(e.rls)))
		e.admin = e.newHTTPServer(nil, e.newAdmin(i.registry, i.watch, d))
		return i.registry.Register(d.Service)
	}
	limitsv1.RegisterLimitsServer(e.grpc, e.limits)
	e.http = e.newHTTP(i)
	// The admin port requires no client certificate, because probes and the API server's proxy
	// have none.
	e.admin = e.newHTTPServer(e.tls.Config(oneWay, "h2", "http/1.1"), e.newAdmin(i.registry, i.watch, inspector{e}))
	return nil
}

func (e *Enforcer) newRLS(i *instruments) *rls.Server {
	front := e.frontend(i, "rls")
	o := rls.Options{
		Decider: front, TLS: e.tls.Config(mutual, "h2"), OmitXRateLimit: e.opts.OmitXRateLimit, Observe: i.latency.Observer("rls"),
		Report:        func(p rls.Problem, proxy netip.Addr) { i.watch.problem(httpcheck.Problem(p), proxy) },
		ServerOptions: []grpc.ServerOption{grpc.InTapHandle(e.newAdmission(i.refused, "rls").tap)},
	}
	if e.opts.TLSPermissive && e.listeners.rls != nil {
		e.listeners.rls, o.TLS = certificate.Either(e.listeners.rls, o.TLS), nil
	}
	if e.dropIn != nil {
		o.Service = e.dropIn.serve(front, o.Observe)
	}
	return rls.New(o)
}

func (e *Enforcer) newHTTP(i *instruments) *http.Server {
	config := e.tls.Config(mutual, "h2", "http/1.1")
	if e.opts.TLSPermissive && e.listeners.http != nil {
		e.listeners.http, config = certificate.Either(e.listeners.http, e.tls.Config(mutual, "http/1.1")), nil
	}
	front := e.frontend(i, "http")
	checks := httpcheck.New(httpcheck.Options{
		Decider: front, Holder: httpHolder{front}, Node: e.opts.Node,
		TrustedProxies: e.opts.TrustedProxies, TrustedHops: e.opts.TrustedHops, Headers: httpcheck.Headers(e.opts.AuthHeaders),
		Report: i.watch.problem, Observe: i.latency.Observer("http"),
	})
	routes := func(w http.ResponseWriter, r *http.Request) { // a ServeMux would redirect the paths of forward auth
		if r.URL.Path == "/json" {
			e.rls.ServeHTTP(w, r)
			return
		}
		checks.ServeHTTP(w, r)
	}
	return e.newHTTPServer(config, e.newAdmission(i.refused, "http").handler(http.HandlerFunc(routes)))
}
