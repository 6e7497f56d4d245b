package proxyconfig

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// This file compares the limits and the flags with what a proxy can do.

const (
	// traefikWait is the longest wait with Traefik, whose forwardAuth gives up after 30 s.
	traefikWait = 28 * time.Second

	// setUpByFile has the features whose setup is part of the files.
	setUpByFile = capability.Address | capability.WaitForTokens | capability.WaitForSlot
)

// nginxHeader matches the names that nginx can pass on.
var nginxHeader = regexp.MustCompile(`^[\w-]+$`)

// hopHeaders describe one connection.
var hopHeaders = []string{"connection", "expect", "keep-alive", "te", "transfer-encoding"}

// LimitsOf returns what the limits of a domain need, and the steps that remain for the user. It fails if the proxy cannot
// enforce one of them. Limits in mode Shadow count too, so that the file is still right when their trial ends. But a
// trial must refuse nothing, so it does not make the file fail closed.
func (p *Proxy) LimitsOf(s *policy.Snapshot, domain string) (_ Limits, notes []string, _ error) {
	limits := Limits{Domain: domain}
	for i := range s.Document.Policies {
		if written := &s.Document.Policies[i]; written.Domain == domain {
			if len(written.Targets) > 0 {
				return limits, nil, fmt.Errorf("policy %s/%s has targetRefs, so the manager configures its Gateway: see docs/gateway-api.md, or write spec.domain instead", written.Namespace, written.Name)
			}
			limits.addWritten(written)
		}
	}
	d := s.Domain(domain)
	if d == nil {
		return limits, nil, fmt.Errorf("no policy has the domain %.100q: correct --domain, or write the name of a policy", domain)
	}
	limits.Headers, _ = d.Lookups().Names(expression.Header)
	readsRequests := slices.ContainsFunc(d.Limits, func(l *policy.CompiledLimit) bool { return l.Features().Has(capability.Request) })
	var errs []error
	trial := "" // a limit that will make the file fail closed once it is enforced
	for _, l := range d.Limits {
		needs := l.Features()
		limits.ByAddress = limits.ByAddress || needs.Has(capability.Address)
		limits.LongRequests = limits.LongRequests || l.Quota.InFlight || needs.Has(capability.Response)
		switch {
		case needs.Has(capability.Descriptors) && readsRequests: // the domain has two kinds of callers
			notes = append(notes, fmt.Sprintf("limit %s reads descriptor, so it applies only to other callers", l.Quota.Limit))
		case p.FrontEnd.Lacks(needs) != 0:
			errs = append(errs, p.cannotEnforce(l))
		default:
			meter := &s.Meters[l.Meter]
			if meter.OnUnreachable == policy.Deny && !meter.OnUnreachableUnset {
				name := fmt.Sprintf("limit %s of policy %s/%s", l.Quota.Limit, l.Quota.Namespace, l.Quota.Policy)
				if l.Shadow() {
					trial = cmp.Or(trial, name)
				} else {
					limits.DeniesUnchecked = cmp.Or(limits.DeniesUnchecked, name)
				}
			}
			if advice := meter.Advice(); advice != "" {
				notes = append(notes, "limit "+l.Quota.Limit+": "+advice)
			}
			for f := range (needs &^ p.FrontEnd.Gives &^ setUpByFile).All() {
				notes = append(notes, "this file is not enough: "+p.FrontEnd.Explain(l.Quota.Limit, f))
			}
		}
	}
	if trial != "" && limits.DeniesUnchecked == "" {
		notes = append(notes, trial+" has onUnreachable: Deny, but is in mode Shadow: print the file again when you enforce it, so that it fails closed")
	}
	return limits, notes, errors.Join(errs...)
}

func (l *Limits) addWritten(p *policy.Policy) {
	for i := range p.Limits {
		if wait := p.Limits[i].Wait; wait != nil {
			upTo, _ := time.ParseDuration(wait.UpTo) // the compiler has checked it
			l.Wait = max(l.Wait, upTo)
		}
		if on := p.Limits[i].OnDeny; on != nil && on.Status != 0 {
			l.Statuses = append(l.Statuses, int(on.Status))
		}
	}
}

func (p *Proxy) cannotEnforce(l *policy.CompiledLimit) error {
	why := p.FrontEnd.Explain(l.Quota.Limit, p.FrontEnd.Lacks(l.Features()).First())
	if Envoy.FrontEnd.Lacks(l.Features()) == 0 {
		why += "; kubectl sluice config envoy prints a file with ext_proc"
	}
	return fmt.Errorf("%s cannot enforce policy %s/%s: %s", p.Title, l.Quota.Namespace, l.Quota.Policy, why)
}

func (v *values) checkSupport() error {
	p := v.Proxy
	dropped := slices.IndexFunc(v.Headers, func(name string) bool { return !nginxHeader.MatchString(name) })
	ofHop := slices.IndexFunc(v.Headers, func(name string) bool { return slices.Contains(hopHeaders, name) })
	switch {
	case ofHop >= 0:
		return fmt.Errorf("a limit reads the header %s, which proxies keep to themselves: read another one, such as sec-websocket-key for a WebSocket", v.Headers[ofHop])
	case v.MaxConnections > 0 && !p.keepsRequests:
		return fmt.Errorf("--max-connections: %s closes a connection when its client leaves, although the application may still work on it: "+
			"use nginx or haproxy, or envoy with the limits of docs/shares.md", p.Title)
	case len(v.Hosts) > 0 && p != Nginx && p != Caddy:
		return fmt.Errorf("--host: %s has one file for all sites: remove the flag, and see docs/proxies/%s.md#several-sites", p.Title, p.Name)
	case p.asksItself && v.Listen.Port == v.InnerPort():
		return fmt.Errorf("--listen: %s asks itself at port %d: choose another one", p.Title, v.InnerPort())
	case p == Traefik && !v.UsesForwardedFor():
		return fmt.Errorf("--balancer-header: Traefik reads only %s: remove the flag if the balancer sets that header too, or use nginx, haproxy, caddy or envoy", forwardedFor)
	case p == Traefik && len(v.Balancer) > 1 && v.BalancerHops == 0:
		return errors.New("--balancer has several networks, and Traefik must know how many balancers each request passes: " +
			"add --balancer-hops 1, or 2 for a CDN in front of a balancer that accepts only its connections")
	case p != Traefik && v.BalancerHops > 0:
		return fmt.Errorf("--balancer-hops: %s finds the client by the networks of --balancer: remove the flag", p.Title)
	case p == Traefik && v.Wait > traefikWait:
		return fmt.Errorf("a limit has wait.upTo %v, but Traefik gives up after 30s: write at most %v, or use nginx, haproxy, caddy or envoy", v.Wait, traefikWait)
	case p == Traefik && len(v.Origins) > 0 && slices.ContainsFunc(v.Statuses, mayBeTheApplications):
		return errors.New("--cors-origin: Traefik recognizes a denied preflight only by its status: " +
			"write onDeny.status 429 or 402, or use nginx, haproxy, caddy or envoy")
	case p == Caddy && strings.Contains(v.Domain, "/"):
		return fmt.Errorf("spec.domain %q has a slash, which Caddy cannot send: write a dot instead, or use nginx, haproxy, traefik or envoy", v.Domain)
	case p == Nginx && dropped >= 0:
		return fmt.Errorf("a limit reads the header %.100q, which nginx drops: use a name of letters, digits and hyphens, or use haproxy or envoy", v.Headers[dropped])
	}
	return nil
}

// Doubts returns what may be wrong with a valid configuration.
func (p *Proxy) Doubts(c Config) (notes []string) {
	v, err := p.parse(c)
	if err != nil {
		return nil
	}
	switch port := v.Enforcers[0].Port; {
	case p.enforcerPort == grpcPort && port != grpcPort:
		notes = append(notes, fmt.Sprintf("%s needs the enforcers' port for gRPC: check that %d is that of --rls-listen", p.Title, port))
	case p.enforcerPort == httpPort && port == grpcPort:
		notes = append(notes, fmt.Sprintf("%s needs the enforcers' port for HTTP: check that %d is that of --http-listen", p.Title, port))
	}
	switch {
	case c.DeniesUnchecked == "", c.FailClosed:
	case c.FailOpen:
		notes = append(notes, c.DeniesUnchecked+" has onUnreachable: Deny, but with --fail-open its requests pass unchecked while no enforcer answers")
	default:
		notes = append(notes, c.DeniesUnchecked+" has onUnreachable: Deny, so the file fails closed: all requests fail while no enforcer answers; "+
			"to let them pass, add --fail-open")
	}
	if c.ByAddress && len(v.Balancer) == 0 {
		notes = append(notes, "if a load balancer or a CDN is in front of the proxy, add --balancer, or all visitors share its address")
	}
	if p == Caddy && len(v.Hosts) > 0 && len(v.Balancer) > 0 {
		notes = append(notes, "Caddy allows only one block of global options: move the file's first block to the top of your Caddyfile, once for all sites")
	}
	if p == Traefik && len(v.Origins) > 0 && !v.AnyOrigin() {
		notes = append(notes, "if your page sends cookies, check that its other headers are in Access-Control-Allow-Headers at the end of the file")
	}
	if p == Traefik && len(v.Balancer) > 0 && v.BalancerHops == 0 {
		notes = append(notes, "the file assumes that each request passes one balancer: for two in a row, add --balancer-hops 2")
	}
	if v.BalancerHops > 1 {
		notes = append(notes, "a client that bypasses the first balancer can choose its address: let the others accept only its connections")
	}
	if p.FrontEnd == capability.ForwardAuth && slices.ContainsFunc(c.Statuses, isServerError) {
		notes = append(notes, fmt.Sprintf("%s takes an onDeny.status of 500 or more for an outage, so clients get 429 instead", p.Title))
	}
	return notes
}

func isServerError(status int) bool { return status >= 500 }

func mayBeTheApplications(status int) bool {
	return status != 402 && status != 429 && !isServerError(status)
}
