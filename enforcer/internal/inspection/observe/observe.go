// Package observe records the calls of all front ends for operators: the latest requests, the busiest
// clients, requests without a policy, the targets with traffic, values that limits lack, and
// misconfigured proxies.
package observe

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/extproc"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

// Observer records calls. It is safe for concurrent use. Create one with New.
type Observer struct {
	Latency   *admin.Latency
	Refused   *admin.Refused
	Undecided *admin.Undecided
	Roster    *denials.Roster

	engine    engine.Inspector
	now       func() limit.Instant
	log       *slog.Logger
	calls     *admin.Calls
	requests  *recent.Requests
	clients   recent.Clients
	domains   recent.Warnings[string]
	proxies   recent.Warnings[proxyProblem]
	callers   recent.Warnings[proxyProblem] // apart, so that strangers cannot crowd out the warnings about proxies
	traffic   traffic
	supplies  supplies
	keys      mismatches
	impatient impatience
	slots     slotUses
	unread    unreadUsage
	skips     skips
	doubts    doubts
	matches   matches

	unavailable atomic.Int64
}

// proxyProblem identifies a warning about a proxy.
type proxyProblem struct {
	problem httpcheck.Problem
	proxy   netip.Addr
}

// New returns an Observer, and registers its metrics.
func New(e engine.Inspector, now func() limit.Instant, registry prometheus.Registerer, log *slog.Logger) (*Observer, error) {
	calls, callsErr := admin.NewCalls(registry,
		string(httpcheck.UntrustedProxy), string(httpcheck.NoPath), string(httpcheck.NoClient), string(httpcheck.HeadersDisagree),
		string(rls.UnreadableDescriptor))
	latency, latencyErr := admin.NewLatency(registry)
	refused, refusedErr := admin.NewRefused(registry)
	undecided, undecidedErr := admin.NewUndecided(registry, extproc.Unanswered, extproc.Incomplete, extproc.Unreadable)
	o := &Observer{Latency: latency, Refused: refused, Undecided: undecided, engine: e, now: now, log: log, calls: calls, requests: recent.New(now)}
	o.Roster = denials.NewRoster(e, now)
	e.OnUnpriced(o.noteUnpriced)
	return o, errors.Join(callsErr, latencyErr, refusedErr, undecidedErr, registry.Register(admin.UnreadableCollector(o.unreadable)))
}

// Recorder returns the function that records the requests of a front end.
func (o *Observer) Recorder(frontend string) func(*request.Request, *request.Answer) {
	left := o.Refused.Counter(frontend, admin.CallerGone)
	snapshot := o.engine.Snapshot
	unavailable := o.Refused.Counter(frontend, admin.Unavailable)
	return func(req *request.Request, ans *request.Answer) {
		if ans.Outcome == request.Abandoned {
			left.Inc()
		} else if ans.Unavailable() {
			unavailable.Inc()
			o.unavailable.Add(1)
		}
		o.noteDoubts(ans)
		o.Roster.Record(req, ans)
		kept := o.requests.Add(frontend, req, ans)
		o.clients.Add(req, ans, o.now, snapshot)
		if req.Attached() && request.IsRouteDomain(req.Domain) {
			o.traffic.add(snapshot(), req.Domain)
		} else if isPing := req.Domain == "" && req.Cost == 0; !ans.KnownDomain && !isPing { // Client.Ready sends those
			o.unknownDomain(req.Domain, kept)
		}
		o.noteFeatures(&decided{frontend, frontEndOf(frontend, req), req, ans}, kept)
		if len(ans.Applied) > 0 && !req.UntrustedProxy && o.requests.Sample(req.Domain) {
			o.noteKeys(req)
		}
	}
}

// domainOf returns the domain of a decided request, or nil. The snapshot may lack it by now, and has none in drop-in mode.
func (o *Observer) domainOf(req *request.Request) *policy.Domain {
	if s := o.engine.Snapshot(); s != nil {
		return s.Domain(req.Domain)
	}
	return nil
}

// noteFeatures compares a call with what its limits need, if it is sampled or may show something new.
func (o *Observer) noteFeatures(c *decided, sampled bool) {
	if c.frontEnd == capability.ForwardAuth || c.frontEnd == capability.RateLimitProtocol {
		sampled = o.supplies.isFirst(o.now, c) || sampled
	}
	if sampled || c.ans.Reserves { // a sample could miss the few calls that take slots
		o.noteSlots(c)
	}
	if !sampled || !c.ans.KnownDomain {
		return
	}
	if domain := o.domainOf(c.req); domain != nil {
		o.matches.add(o.engine.Snapshot(), domain, c.ans)
		o.skips.add(o.now(), domain, c.req)
		for _, u := range o.supplies.add(o.now(), domain, c) {
			o.warn(u.String())
		}
	}
}

func (o *Observer) noteKeys(req *request.Request) {
	if domain := o.domainOf(req); domain != nil {
		for _, u := range o.keys.add(o.now(), domain, req) {
			o.warn(u.String())
		}
	}
}

// Unavailable returns the number of calls so far whose limits could not be checked.
func (o *Observer) Unavailable() int64 { return o.unavailable.Load() }

// unknownDomain counts a request whose domain has no policy. Warn is set for a sample
// of them.
func (o *Observer) unknownDomain(domain string, warn bool) {
	if o.engine.Snapshot() == nil {
		return // before the first policies, every domain is unknown
	}
	o.calls.UnknownDomain()
	if warn {
		domain = strings.Clone(domain)
		o.warn(o.domains.Add(o.now(), domain, func() string {
			return fmt.Sprintf("domain %q has no policy, so its requests are not limited: correct the domain in the proxy or in the policy; %s", domain, knownDomains(o.engine.Snapshot()))
		}))
	}
}

// Problem records a mistake in the calls of a proxy, which a front end has found.
func (o *Observer) Problem(p httpcheck.Problem, proxy netip.Addr) {
	o.calls.Problem(string(p))
	o.warn(o.proxies.Add(o.now(), proxyProblem{p, proxy}, func() string {
		return fmt.Sprintf("proxy %s %s", proxy, correction(p))
	}))
}

// warn logs a warning, unless it is empty.
func (o *Observer) warn(text string) {
	if text != "" {
		o.log.Warn("requests may not be limited as intended", "problem", text)
	}
}

// correction describes what is wrong with a proxy, the effect, and what to change.
func correction(p httpcheck.Problem) string {
	switch p {
	case httpcheck.UntrustedProxy:
		return "is not in --trusted-proxies, so its X-Forwarded-* and X-Original-* headers are ignored: add its network there"
	case httpcheck.NoPath:
		return `does not report the path, so limits by path see "/": ` +
			"have it send X-Forwarded-Uri with headers=x-forwarded in its URL, or X-Original-Uri with headers=x-original"
	case httpcheck.NoClient:
		return "does not report the client's address, so all its clients have the proxy's: have it send X-Forwarded-For"
	case httpcheck.Problem(rls.UnreadableDescriptor):
		return "sends a descriptor without entries, without a key or with an unknown unit, so no limit applies to it: correct the rate limit actions of its route"
	case httpcheck.HeadersDisagree:
		return "sends X-Forwarded-* and X-Original-* headers that describe different requests, so its calls are rejected: select the family that it sets with --auth-headers"
	}
	return "has the problem " + string(p)
}

// knownDomains lists the domains with a policy, or the first ones of many.
func knownDomains(s *policy.Snapshot) string {
	const maxListed = 10
	var all []string
	for _, p := range s.Document.Policies {
		all = append(all, p.Domain)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	switch n := len(all); {
	case n == 0:
		return "no policy is in force"
	case n > maxListed:
		return fmt.Sprintf("known domains: %s and %d more", strings.Join(all[:maxListed], ", "), n-maxListed)
	}
	return "known domains: " + strings.Join(all, ", ")
}

// Warnings returns the current problems with proxies and their domains.
func (o *Observer) Warnings() []string {
	now := o.now()
	return slices.Concat(o.domains.Current(now), o.proxies.Current(now), o.callers.Current(now))
}

// Requests returns at most n of the latest requests of a domain, or of all domains for "".
func (o *Observer) Requests(domain string, n int) []inspect.Seen {
	return o.requests.List(domain, n)
}

// Busiest returns at most n of the clients with the most requests. It also starts sampling them, so the
// first answer is empty.
func (o *Observer) Busiest(n int) []recent.Busy {
	const shown = 100 // operators may name these by their hashes, even after the sample has ended
	all := o.clients.Busiest(o.now(), n)
	for _, b := range all[:min(len(all), shown)] {
		if !b.IsCut() {
			o.Roster.Remember(b.Client)
		}
	}
	return all
}
