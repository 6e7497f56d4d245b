package policy

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Each target has a Domain with the limits of all policies that name it. A request has up to three targets: its Gateway,
// its route and its rule. There are too many combinations to compile them all, so the first request joins their domains.

const (
	// MaxTargets is the highest number of targets of a policy, as in the CRD.
	MaxTargets = 16

	// MaxTargetLimits is the budget for the limits of all policies with the same target. It keeps joined domains small.
	MaxTargetLimits = 256

	// maxParts is the highest number of targets of one request.
	maxParts = 1 + 2*MaxColliding
)

// Key identifies a target of a policy in a namespace: NAMESPACE/NAME for a Gateway, and otherwise as request.Route.Path.
func (t Target) Key(namespace string) string {
	if t.Kind == request.Gateway {
		return namespace + "/" + t.Name
	}
	return (&request.Route{Kind: t.Kind, Namespace: namespace, Name: t.Name, Rule: t.Rule}).Path()
}

// String returns the target as kubectl names it, such as httproute/cart, and /RULE if it has one.
func (t Target) String() string {
	return strings.TrimSuffix(strings.ToLower(t.Kind)+"/"+t.Name+"/"+t.Rule, "/")
}

// TargetNames returns the targets of a policy as Target.String does.
func (p *Policy) TargetNames() (names []string) {
	for _, t := range p.Targets {
		names = append(names, t.String())
	}
	return names
}

// TargetKeys returns the distinct keys of the targets of a policy.
func (p *Policy) TargetKeys() (keys []string) {
	for _, t := range p.Targets {
		if key := t.Key(p.Namespace); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Attached is a target that some policy names.
type Attached struct {
	Target
	Namespace string
	Key       string // see Target.Key

	domain Domain
}

// attachments has the targets and the routes of a snapshot.
type attachments struct {
	gateways, routes map[string]*Attached // by key
	names            routeNames
	none             Domain // of a route without policies, whose requests are normal

	joined   cache[[maxParts]*Domain, *Domain]
	resolved cache[routeName, *resolved]
}

// attach adds the limits of a policy to its targets.
func (a *attachments) attach(f *faults, p *Policy, limits []*CompiledLimit) {
	if len(p.Targets) > MaxTargets {
		f.add("spec.targetRefs", "%d targets: use at most %d", len(p.Targets), MaxTargets)
		return
	}
	for i, t := range p.Targets {
		if field := fmt.Sprintf("spec.targetRefs[%d]", i); checkTarget(f, field, t) && !slices.Contains(p.Targets[:i], t) {
			a.of(p.Namespace, t).domain.add(p, limits)
		}
	}
}

// checkTarget reports whether a target is valid.
func checkTarget(f *faults, field string, t Target) bool {
	switch {
	case t.Kind != request.Gateway && t.Kind != request.HTTPRoute && t.Kind != request.GRPCRoute:
		f.add(field+".kind", "%q: use Gateway, HTTPRoute or GRPCRoute", t.Kind)
	case t.Name == "" || strings.ContainsAny(t.Name, "/:"):
		f.add(field+".name", "%q: use the name of a %s in the namespace of the policy, without the namespace", t.Name, t.Kind)
	case t.Kind == request.Gateway && t.Rule != "":
		f.add(field+".sectionName", "a policy applies to all listeners of a Gateway: remove sectionName, and select hosts with when")
	case strings.ContainsAny(t.Rule, "/:"):
		f.add(field+".sectionName", "%q: use the name of a rule of the route", t.Rule)
	default:
		return true
	}
	return false
}

// of returns a target, and adds it if it is new.
func (a *attachments) of(namespace string, t Target) *Attached {
	if a.gateways == nil {
		a.gateways = map[string]*Attached{}
		a.routes = map[string]*Attached{}
	}
	key := t.Key(namespace)
	byKey := a.routes
	if t.Kind == request.Gateway {
		byKey = a.gateways
	}
	if byKey[key] == nil {
		byKey[key] = &Attached{Target: t, Namespace: namespace, Key: key, domain: Domain{attached: true}}
	}
	return byKey[key]
}

// finish prepares the targets and the routes for requests. Call it when the snapshot has all policies.
func (a *attachments) finish(routes []Route) {
	for _, byKey := range []map[string]*Attached{a.gateways, a.routes} {
		for _, t := range byKey {
			t.domain.finish()
		}
	}
	a.names = newRouteNames(routes)
	a.none = Domain{attached: true}
}

// Attached reports whether the domain is that of a route. Its Name is then empty.
func (d *Domain) Attached() bool { return d.attached }

// HasGateway reports whether the document names a Gateway as one of the pool.
func (s *Snapshot) HasGateway(gateway string) bool {
	_, found := slices.BinarySearch(s.Document.Gateways, gateway)
	return found
}

// HasTarget reports whether a policy names the target with a key.
func (s *Snapshot) HasTarget(key string) bool {
	return s.attached.gateways[key] != nil || s.attached.routes[key] != nil
}

// Targets yields the targets that the domain of a route selects, the Gateway first. It omits those without a policy.
func (s *Snapshot) Targets(domain string) iter.Seq[*Attached] {
	return func(yield func(*Attached) bool) { s.attached.each(domain, yield) }
}

func (a *attachments) each(domain string, yield func(*Attached) bool) {
	gateway, paths := request.SplitRouteDomain(domain)
	if t := a.gateways[gateway]; t != nil && !yield(t) {
		return
	}
	for n := 0; paths != "" && n < MaxColliding; n++ {
		var path string
		path, paths, _ = strings.Cut(paths, ":")
		if other, ok := request.CutGateway(path); ok {
			if t := a.gateways[other]; t != nil && !yield(t) {
				return
			}
			continue
		}
		if strings.Count(path, "/") == 3 { // it has a rule
			if t := a.routes[path[:strings.LastIndexByte(path, '/')]]; t != nil && !yield(t) {
				return
			}
		}
		if t := a.routes[path]; t != nil && !yield(t) {
			return
		}
	}
}

// domain returns the limits for the domain of a route, and nil for other names. It keeps no name that a caller has sent.
func (a *attachments) domain(name string) *Domain {
	if !request.IsRouteDomain(name) {
		return nil
	}
	var parts [maxParts]*Domain
	n := 0
	a.each(name, func(t *Attached) bool {
		parts[n] = &t.domain
		n++
		return true
	})
	switch n {
	case 0:
		return &a.none
	case 1:
		return parts[0]
	}
	joined, ok := a.joined.get(parts)
	if !ok {
		var bytes int
		joined, bytes = join(parts[:n])
		a.joined.put(parts, joined, bytes, maxJoinedMemory)
	}
	return joined
}
