package enforcer

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/admin"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/internal/clock"
	"github.com/sluice-dev/sluice/enforcer/internal/recent"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/report"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

// observer records the calls of all front ends: the latest requests, requests without a policy,
// and proxies whose configuration needs a correction.
type observer struct {
	engine   *engine.Engine
	clock    *clock.Clock
	log      *slog.Logger
	calls    *admin.Calls
	requests *recent.Requests
	clients  recent.Clients
	domains  recent.Warnings[string]
	proxies  recent.Warnings[proxyProblem]
}

// proxyProblem identifies a warning about a proxy.
type proxyProblem struct {
	problem httpcheck.Problem
	proxy   netip.Addr
}

// newObserver returns an observer whose metrics are registered.
func newObserver(e *Enforcer, registry prometheus.Registerer) (*observer, error) {
	calls, err := admin.NewCalls(registry,
		string(httpcheck.UntrustedProxy), string(httpcheck.NoPath), string(httpcheck.NoClient), string(httpcheck.HeadersDisagree),
		string(rls.UnreadableDescriptor))
	o := &observer{engine: e.engine, clock: e.clock, log: e.opts.Log, calls: calls, requests: recent.New(e.clock.Now)}
	return o, errors.Join(err, admin.RegisterPolicies(registry,
		func() int { return len(policiesIn(e.engine)) },
		func() bool { return e.policies.lastRejection() == "" },
	))
}

// recorder returns the function that records the requests of a front end. It counts abandoned requests
// in left.
func (o *observer) recorder(frontend string, left prometheus.Counter) func(*request.Request, *request.Answer) {
	now, snapshot := o.clock.Now, o.engine.Snapshot
	return func(req *request.Request, ans *request.Answer) {
		if ans.Outcome == request.Abandoned {
			left.Inc()
		}
		kept := o.requests.Add(frontend, req, ans)
		o.clients.Add(req, ans, now, snapshot)
		if !ans.KnownDomain {
			o.unknownDomain(req.Domain, kept)
		}
	}
}

// unknownDomain counts a request whose domain has no policy. Warn is set for a sample
// of them.
func (o *observer) unknownDomain(domain string, warn bool) {
	if o.engine.Snapshot() == nil {
		return // before the first policies, every domain is unknown
	}
	o.calls.UnknownDomain()
	if warn {
		domain = strings.Clone(domain)
		o.warn(o.domains.Add(o.clock.Now(), domain, func() string {
			return fmt.Sprintf("domain %q has no policy, so its requests are not limited: correct the domain in the proxy or in the policy; %s", domain, knownDomains(o.engine))
		}))
	}
}

// problem records a mistake in the calls of a proxy, which a front end has found.
func (o *observer) problem(p httpcheck.Problem, proxy netip.Addr) {
	o.calls.Problem(string(p))
	o.warn(o.proxies.Add(o.clock.Now(), proxyProblem{p, proxy}, func() string {
		return fmt.Sprintf("proxy %s %s", proxy, correction(p))
	}))
}

// warn logs a warning, unless it is empty.
func (o *observer) warn(text string) {
	if text != "" {
		o.log.Warn("requests may not be limited as intended", "problem", text)
	}
}

// correction describes what is wrong with a proxy, the effect, and what to change.
func correction(p httpcheck.Problem) string {
	switch p {
	case httpcheck.UntrustedProxy:
		return "is not in --trusted-proxies, so its X-Forwarded-* and X-Original-* fields are ignored: add its network there"
	case httpcheck.NoPath:
		return `does not report the path, so limits by path see "/": have it send X-Forwarded-Uri or X-Original-Uri`
	case httpcheck.NoClient:
		return "does not report the client's address, so all its clients have the proxy's: have it send X-Forwarded-For"
	case httpcheck.Problem(rls.UnreadableDescriptor):
		return "sends a descriptor without entries, without a key or with an unknown unit, so no limit applies to it: correct the rate limit actions of its route"
	case httpcheck.HeadersDisagree:
		return "sends X-Forwarded-* and X-Original-* fields that describe different requests, so its calls are rejected: select the family that it sets with --auth-headers"
	}
	return "has the problem " + string(p)
}

// policiesIn returns the policies in force.
func policiesIn(e *engine.Engine) []policy.Policy {
	if snapshot := e.Snapshot(); snapshot != nil {
		return snapshot.Document.Policies
	}
	return nil
}

// knownDomains lists the domains with a policy, or the first ones of many.
func knownDomains(e *engine.Engine) string {
	const most = 10
	var all []string
	for _, p := range policiesIn(e) {
		all = append(all, p.Domain)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	switch n := len(all); {
	case n == 0:
		return "no policy is in force"
	case n > most:
		return fmt.Sprintf("known domains: %s and %d more", strings.Join(all[:most], ", "), n-most)
	}
	return "known domains: " + strings.Join(all, ", ")
}

// newAdmin returns the handler of the admin port.
func (e *Enforcer) newAdmin(registry *prometheus.Registry, o *observer, inspector admin.Inspector) http.Handler {
	state := func(known []string) report.State {
		state, now := e.state(known), e.clock.Now()
		state.Warnings = append(o.domains.Current(now), o.proxies.Current(now)...)
		return state
	}
	e.console = e.newConsole(o, state)
	return admin.New(admin.Options{
		Registry: registry, Ready: e.ready, Notice: e.notices, Inspect: inspector, State: state, Console: e.console,
		Requests: func(domain string, limit int) *inspect.Requests {
			return &inspect.Requests{Node: e.opts.Node, Requests: o.requests.List(domain, limit)}
		},
		Stored: e.storage.stored(e), Shares: o.shares,
	})
}
