package replay

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/request"
)

// plan says which limits a replay runs, and how the requests of the log reach them.
type plan struct {
	// domain is that of all requests. If it is empty, policies apply by their targets, as at gateway. That is
	// NAMESPACE/NAME, or empty if no policy names a Gateway.
	domain, gateway string

	policies []*policy.Policy
	limits   []*plannedLimit
	tables   *table.Set
	now      limit.Instant // by which overrides have ended
}

// plannedLimit is one limit of the chosen policies.
type plannedLimit struct {
	name     string // see Limit.Name
	id       policy.Name
	policy   *policy.Policy
	spec     *policy.Limit
	compiled *policy.CompiledLimit

	skipped string // see Limit.Skipped
	byUser  bool   // Options.Skip names it
}

// newPlan chooses the policies, and sets aside the limits that no log can serve.
func newPlan(all *policy.Snapshot, o *Options) (*plan, error) {
	p := &plan{domain: o.Domain, gateway: o.Gateway, tables: all.Tables, now: all.Time}
	if err := p.choose(all.Document.Policies); err != nil {
		return nil, err
	}
	oneNamespace := p.policies[0].Namespace == p.policies[len(p.policies)-1].Namespace // they are sorted
	for _, from := range p.policies {
		for i := range from.Limits {
			l := p.add(all, from, &from.Limits[i], oneNamespace)
			l.byUser = slices.ContainsFunc(o.Skip, l.isCalled)
			if l.byUser {
				l.skipped = "--skip names it"
			}
		}
	}
	return p, errors.Join(p.checkSkips(o.Skip), p.checkAnyRuns())
}

// compile sets aside the limits that need durations or routes, if the log has none. It returns a snapshot of the rest.
func (p *plan) compile(has *accesslog.Values) (*policy.Snapshot, error) {
	var running []policy.Policy
	for _, l := range p.limits {
		switch {
		case l.skipped != "":
		case l.spec.InFlight != nil && !has.Duration:
			l.skipped = "it limits requests in flight, and the log does not say how long they took"
		case l.spec.InFlight != nil && l.spec.InFlight.PerEndpointOf != "":
			l.skipped = "the log does not say how many endpoints its Service had; remove perEndpointOf, and set inFlight.requests to the total"
		case l.compiled.Reads.Usage && !has.Tokens:
			l.skipped = "its cost reads usage.*, which the log lacks; if it has such fields, name them, as in --field usage.input=FIELD"
		case l.compiled.Prices != nil && !has.Model:
			l.skipped = "its cost reads usage.price, and the log names no model; add --field usage.model=FIELD"
		case p.needsRoutes(l.policy) && !has.Route:
			l.skipped = "its policy has routes as targets, and the log names no route; " + allRequestsHint(l.policy)
		default:
			if len(running) == 0 || running[len(running)-1].Compare(l.policy) != 0 {
				running = append(running, *l.policy)
				running[len(running)-1].Limits = nil
			}
			last := &running[len(running)-1]
			last.Limits = append(last.Limits, *l.spec)
		}
	}
	if err := p.checkAnyRuns(); err != nil {
		return nil, err
	}
	compiler := policy.Compiler{Tables: p.tables, Now: p.now}
	return compiler.Compile(policy.New("", running))
}

// choose selects the policies that apply to one request together. A log names no domain.
func (p *plan) choose(all []policy.Policy) error {
	if len(all) == 0 {
		return errors.New("there is no RateLimitPolicy")
	}
	domains, gateways, plain := choices(all)
	flags := "--domain " + strings.Join(domains, ", --domain ")
	for _, g := range gateways {
		flags += ", --gateway " + g
	}
	if len(gateways) == 0 && plain < len(all) {
		flags += ", --gateway NAMESPACE/NAME"
	}
	switch {
	case p.domain != "" || p.gateway != "":
	case plain > 0 && len(domains) == 1:
		p.domain = domains[0]
	case plain > 0 || len(gateways) > 1:
		return fmt.Errorf("the policies apply to different requests, and a log does not say to which: add one of %s", flags)
	case len(gateways) == 1:
		p.gateway = gateways[0]
	}
	for i := range all {
		if one := &all[i]; one.Domain == p.domain || p.domain == "" && (p.atGateway(one) || slices.ContainsFunc(one.Targets, isRoute)) {
			p.policies = append(p.policies, one)
		}
	}
	if len(p.policies) == 0 || p.gateway != "" && len(gateways) > 0 && !slices.Contains(gateways, p.gateway) {
		return fmt.Errorf("no policy applies to %s: write one of %s", p.domain+p.gateway, flags)
	}
	return nil
}

// choices returns the sorted domains and Gateways of some policies, and the number of policies without targets.
func choices(all []policy.Policy) (domains, gateways []string, plain int) {
	for i := range all {
		domains = append(domains, all[i].Domain)
		if len(all[i].Targets) == 0 {
			plain++
		}
		for _, t := range all[i].Targets {
			if !isRoute(t) {
				gateways = append(gateways, t.Key(all[i].Namespace))
			}
		}
	}
	slices.Sort(domains)
	slices.Sort(gateways)
	return slices.Compact(domains), slices.Compact(gateways), plain
}

func isRoute(t policy.Target) bool { return t.Kind != request.Gateway }

// atGateway reports whether a policy has the Gateway of the log as a target.
func (p *plan) atGateway(one *policy.Policy) bool {
	return slices.Contains(one.TargetKeys(), p.gateway)
}

// needsRoutes reports whether a policy applies only to the requests of some routes.
func (p *plan) needsRoutes(one *policy.Policy) bool { return p.domain == "" && !p.atGateway(one) }

// add appends a limit to the plan.
func (p *plan) add(all *policy.Snapshot, from *policy.Policy, spec *policy.Limit, oneNamespace bool) *plannedLimit {
	id := policy.Name{Namespace: from.Namespace, Policy: from.Name, Limit: spec.Name}
	l := &plannedLimit{name: from.String() + "/" + spec.Name, id: id, policy: from, spec: spec, compiled: all.Limit(id)}
	if oneNamespace {
		l.name = from.Name + "/" + spec.Name
	}
	lookups := l.compiled.Lookups()
	switch {
	case l.compiled.Reads.Descriptor:
		l.skipped = "it reads descriptors, which a log does not have; to replay it, write source.address or request.* in their place"
	case lookups.Uses(expression.ResponseHeader), lookups.Uses(expression.ResponseTrailer):
		l.skipped = "its cost reads response.headers or response.trailers, which a log does not have"
	case p.needsRoutes(from) && slices.ContainsFunc(from.Targets, func(t policy.Target) bool { return t.Rule != "" }):
		l.skipped = "its policy has a rule as a target, and a log does not name rules; " + allRequestsHint(from)
	}
	p.limits = append(p.limits, l)
	return l
}

func allRequestsHint(p *policy.Policy) string {
	return "to apply the policy to all requests of the log, add --domain " + p.Domain
}

// isCalled reports whether a name is LIMIT, POLICY/LIMIT or NAMESPACE/POLICY/LIMIT of the limit.
func (l *plannedLimit) isCalled(name string) bool {
	return strings.HasSuffix("/"+l.policy.String()+"/"+l.spec.Name, "/"+name)
}

func (p *plan) checkSkips(skips []string) error {
	for _, skip := range skips {
		if !slices.ContainsFunc(p.limits, func(l *plannedLimit) bool { return l.isCalled(skip) }) {
			return fmt.Errorf("--skip %s: write the name of a limit, such as %s", skip, p.limits[0].name)
		}
	}
	return nil
}

// checkAnyRuns returns an error with all reasons if every limit is set aside.
func (p *plan) checkAnyRuns() error {
	var reasons strings.Builder
	for _, l := range p.limits {
		if l.skipped == "" {
			return nil
		}
		fmt.Fprintf(&reasons, "\n%s: %s", l.name, l.skipped)
	}
	return errors.New("no limit can be replayed:" + reasons.String())
}

// rate describes the limit, see Limit.Rate.
func (l *plannedLimit) rate() string {
	s := l.spec
	parts := []string{fmt.Sprintf("%d per %s", s.Rate.Requests, s.Rate.Per)}
	if s.InFlight != nil {
		parts[0] = fmt.Sprintf("%d in flight", s.InFlight.Requests)
	}
	if s.Burst != 0 && s.Burst != s.Rate.Requests {
		parts = append(parts, fmt.Sprint("burst ", s.Burst))
	}
	if s.Algorithm != policy.TokenBucket && s.Algorithm != "" {
		parts = append(parts, s.Algorithm)
	}
	if s.Ban != "" {
		parts = append(parts, "ban "+s.Ban)
	}
	if s.Cost != "" {
		parts = append(parts, "with a cost")
	}
	if len(s.Overrides) > 0 {
		parts = append(parts, "with overrides")
	}
	return strings.Join(parts, ", ")
}
