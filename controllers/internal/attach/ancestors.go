package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// maxWarnings is the number of warnings that an ancestor keeps.
const maxWarnings = 4

// Ancestor is a Gateway through which requests reach the targets of a policy, or a route without a Gateway.
type Ancestor struct {
	Key

	// Accepted and Programmed are the first problems among the targets.
	Accepted, Programmed Problem

	Hook      string           // describes the hook that is in place
	Ambiguous string           // which requests the enforcers confuse, or ""
	Traffic   []report.Traffic // the entry in the report of an enforcer, after a request for each target

	// Warnings say where the policy does not do at this Gateway what its author expects.
	Warnings []Problem

	// IfNoTraffic says what to check while no request arrives, or is "". DeployedByHand means that nothing else shows whether
	// the hook selects the Gateway's pods.
	IfNoTraffic    string
	DeployedByHand bool
}

// warn adds a warning, unless it is empty, or the ancestor has it or has enough.
func (a *Ancestor) warn(reason, message string) {
	if w := (Problem{reason, message}); message != "" && len(a.Warnings) < maxWarnings && !slices.Contains(a.Warnings, w) {
		a.Warnings = append(a.Warnings, w)
	}
}

// target is an entry of spec.targetRefs.
type target struct {
	Key
	rule   string
	policy *v1alpha1.RateLimitPolicy
}

// ancestors returns the state of a policy's targets.
func (p *pass) ancestors(policy *v1alpha1.RateLimitPolicy) []Ancestor {
	byKey := map[Key]Ancestor{}
	for _, ref := range policy.Spec.TargetRefs {
		t := target{Key{string(ref.Kind), policy.Namespace, string(ref.Name)}, string(ptr.Deref(ref.SectionName, "")), policy}
		for _, next := range p.ancestorsOf(t) {
			a := byKey[next.Key]
			for _, w := range next.Warnings {
				a.warn(w.Reason, w.Message)
			}
			byKey[next.Key] = Ancestor{
				Key: next.Key, Accepted: cmp.Or(a.Accepted, next.Accepted), Programmed: cmp.Or(a.Programmed, next.Programmed),
				Hook: cmp.Or(a.Hook, next.Hook), Ambiguous: cmp.Or(a.Ambiguous, next.Ambiguous),
				Traffic: append(a.Traffic, next.Traffic...), Warnings: a.Warnings, IfNoTraffic: next.IfNoTraffic, DeployedByHand: next.DeployedByHand,
			}
		}
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b Ancestor) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), compareNames(a.name(), b.name()))
	})
}

func (p *pass) ancestorsOf(t target) (all []Ancestor) {
	if t.Kind == KindGateway {
		if p.Gateways.Items[t.name()] == nil {
			return []Ancestor{{Key: t.Key, Accepted: cmp.Or(p.Gateways.Problem, notFound(t.String()))}}
		}
		return []Ancestor{p.through(t.name(), t, nil)}
	}
	r := p.Routes[t.Kind].Items[t.name()]
	if r != nil {
		r = p.withListenerSets(r)
	}
	if problem := p.checkRoute(t, r); !problem.none() {
		return []Ancestor{{Key: t.Key, Accepted: problem}}
	}
	for _, gateway := range r.Attached {
		all = append(all, p.through(gateway, t, r))
	}
	return all
}

// checkRoute returns why no request reaches a target. Its route may be nil.
func (p *pass) checkRoute(t target, r *Route) Problem {
	switch {
	case r == nil:
		return cmp.Or(p.Routes[t.Kind].Problem, notFound(t.String()))
	case t.rule != "" && !slices.ContainsFunc(r.Rules, func(rule Rule) bool { return rule.Name == t.rule }):
		return Problem{v1alpha1.ReasonTargetNotFound, fmt.Sprintf("%s has no rule with the name %s: name the rule, or remove sectionName", t.Key, t.rule)}
	case len(r.Attached) > 0:
		return Problem{}
	case len(r.Sets) > 0 && !p.ListenerSets.Problem.none():
		return p.ListenerSets.Problem
	case len(r.Parents) == 0 && r.OtherParent != "":
		return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("the parent of %s is a %s: add a Gateway to its parentRefs, or see docs/mesh.md for limits between services", t.Key, r.OtherParent)}
	case r.Rejection != "":
		return Problem{v1alpha1.ReasonRouteNotAccepted, fmt.Sprintf("no Gateway has accepted %s; %s", t.Key, r.Rejection)}
	}
	return Problem{v1alpha1.ReasonRouteNotAccepted, fmt.Sprintf("no Gateway has accepted %s: check its parentRefs and its status", t.Key)}
}

// through returns the state of a target at one Gateway. The route is nil if the target is the Gateway.
func (p *pass) through(name types.NamespacedName, t target, r *Route) Ancestor {
	a := Ancestor{Key: gatewayKey(name)}
	g := p.gateways[name]
	a.Accepted = cmp.Or(p.waypoint(name), notInPool(a.Key, g, t.policy.Pool()))
	if !a.Accepted.none() {
		return a
	}
	a.Accepted = g.Accepted
	a.Programmed = g.Programmed
	a.Hook = g.Hook
	if !a.Accepted.none() {
		return a
	}
	if !slices.ContainsFunc(g.object.Spec.Listeners, servesHTTP) {
		a.Accepted = Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s has no listener for HTTP or HTTPS, so there are no requests to limit: add one, or remove the target", a.Key)}
		return a
	}
	switch g.implementation {
	case traefik:
		p.throughTraefik(&a, g, t, r)
	case istio:
		p.throughIstio(&a, g, t)
		p.compareWithSettings(&a, g, t, r)
	default:
		p.compareWithSettings(&a, g, t, r)
	}
	p.compareWithFrontEnd(&a, g, t)
	a.warn(v1alpha1.ReasonFailsOpen, g.admitsUnchecked(t.policy))
	a.warn(g.warning.Reason, g.warning.Message)
	a.Traffic = []report.Traffic{{Gateway: name.String(), Kind: t.Kind, Namespace: t.Namespace, Name: t.Name, Rule: t.rule}}
	return a
}

// compareWithFrontEnd reports the limits that need something which a Gateway does not give.
func (p *pass) compareWithFrontEnd(a *Ancestor, g *gateway, t target) {
	const waiting = capability.WaitForTokens | capability.WaitForSlot
	front := g.frontEnd()
	for _, l := range p.reads.of(t.policy).limits {
		lacks := front.Lacks(l.features) &^ capability.Descriptors // the policy itself gets a warning for those
		switch {
		case lacks.Has(front.Skips):
			a.Accepted = cmp.Or(a.Accepted, Problem{v1alpha1.ReasonUnsupported, front.Explain(l.name, (lacks & front.Skips).First())})
		case lacks != 0:
			a.warn(v1alpha1.ReasonUnsupported, front.Explain(l.name, lacks.First()))
		case l.features.Has(waiting) && g.MaxWait == 0:
			a.warn(v1alpha1.ReasonCannotWait, front.Explain(l.name, l.features&waiting))
		}
	}
}

// admitsUnchecked returns a warning if the Gateway fails open although an enforced limit of a policy has onUnreachable: Deny.
// Otherwise it returns "". A policy cannot close the Gateway itself, because that would affect the routes of other teams.
func (g *gateway) admitsUnchecked(policy *v1alpha1.RateLimitPolicy) string {
	if g.implementation == traefik || g.OnFailure == hook.Deny {
		return ""
	}
	defaults := g.pool.Spec.Defaults
	for i := range policy.Spec.Limits {
		if l := &policy.Spec.Limits[i]; defaults.OnUnreachableOf(l) == v1alpha1.OnUnreachableDeny && defaults.ModeOf(l) != v1alpha1.ModeShadow {
			return fmt.Sprintf("limit %s has onUnreachable: Deny, but %s admits all requests while no enforcer answers: "+
				"set onFailure: Deny for it in spec.gateways of EnforcerPool %s", l.Name, gatewayKey(g.Name), g.pool.Name)
		}
	}
	return ""
}

// notInPool returns a problem unless a Gateway, which may be nil, belongs to a pool.
func notInPool(key Key, g *gateway, pool string) Problem {
	switch {
	case g == nil:
		return Problem{v1alpha1.ReasonGatewayNotInPool, fmt.Sprintf("%s is in no pool: ask the administrator of EnforcerPool %s to add it to spec.gateways", key, pool)}
	case g.pool.Name != pool:
		return Problem{v1alpha1.ReasonGatewayNotInPool, fmt.Sprintf("%s belongs to EnforcerPool %s, not to %s: name that pool in spec.poolRef", key, g.pool.Name, pool)}
	}
	return Problem{}
}
