package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// throughTraefik completes the state of a target at a Gateway of Traefik. The route is nil if the target is the Gateway.
func (p *pass) throughTraefik(a *Ancestor, g *gateway, t target, r *Route) {
	if r == nil {
		p.attachAllToTraefik(a, g, t)
		a.Hook = "all routes refer to their Middlewares"
	} else {
		a.Programmed = p.attachToTraefik(a, g, t, r)
		a.Hook = "the route refers to " + p.middlewares[r.Key].String()
	}
	a.Accepted = cmp.Or(a.Accepted, ruleOfTraefik(t))
}

// attachAllToTraefik checks that Traefik asks about all routes of a Gateway, as the Gateway's policies need.
func (p *pass) attachAllToTraefik(a *Ancestor, g *gateway, t target) {
	a.Accepted = p.unreadableRoutes()
	if !a.Accepted.none() {
		return
	}
	failing := 0
	for _, r := range g.routes {
		if problem := p.attachToTraefik(a, g, t, r); !problem.none() {
			failing++
			a.Programmed = cmp.Or(a.Programmed, problem)
		}
	}
	if failing > 1 {
		a.Programmed.Message = fmt.Sprintf("%d routes are not limited; first, %s", failing, a.Programmed.Message)
	}
}

// attachToTraefik returns why Traefik does not ask the pool of a Gateway about the requests of a route as they arrive. It notes
// in the ancestor what no change of the route's filters would correct.
func (p *pass) attachToTraefik(a *Ancestor, g *gateway, t target, r *Route) Problem {
	m := p.middlewares[r.Key]
	forGateway := t.Kind == KindGateway
	if !slices.Contains(m.gateways, g) && (forGateway || g.pool != m.gateways[0].pool || g.TrustedHops > 0) {
		a.Accepted = cmp.Or(a.Accepted, Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s has several Gateways of Traefik, and its Middleware %s, so it names %s: use one route for each Gateway",
			r.Key, g.whyApartFrom(m.gateways), gatewayKey(m.gateways[0].Name))})
		return Problem{}
	}
	if other := p.otherTraefik(g, r); forGateway && other != (Key{}) {
		a.Ambiguous = cmp.Or(a.Ambiguous, fmt.Sprintf("Traefik does not report the Gateway of a request, so the policy also counts those that %s gets through %s: "+
			"use one route for each Gateway to count them apart", r.Key, other))
	}
	return cmp.Or(m.problem, p.filterMissing(r, m.Key, !forGateway), p.filterOrder(a, t, r, m))
}

// otherTraefik returns a Gateway beside g through which Traefik serves a route, or the zero Key.
func (p *pass) otherTraefik(g *gateway, r *Route) Key {
	for _, name := range r.Attached {
		listed := p.gateways[name]
		object := p.Gateways.Items[name]
		if name != g.Name && (listed != nil && listed.implementation == traefik || object != nil && p.controllerOf(object) == p.controllerOf(g.object)) {
			return gatewayKey(name)
		}
	}
	return Key{}
}

// filterMissing returns the lines to add if a rule does not refer to the route's Middleware. Rules without
// backends, such as redirects, count only if a policy names the route itself.
func (p *pass) filterMissing(r *Route, key Key, named bool) Problem {
	var rules []string
	for i, rule := range r.Rules {
		if (named || rule.Forwards) && !slices.ContainsFunc(p.expand(rule.Filters), func(f Filter) bool { return f.Middleware == key }) {
			rules = append(rules, fmt.Sprintf("spec.rules[%d]", i))
		}
	}
	if len(rules) == 0 {
		return Problem{}
	}
	return Problem{v1alpha1.ReasonFilterMissing, fmt.Sprintf("Traefik does not ask the enforcers about %s: add this to the filters of %s, after any authentication and before any rewrite:\n"+
		"- type: ExtensionRef\n  extensionRef: {group: %s, kind: %s, name: %s}",
		r.Key, strings.Join(rules, " and "), hook.MiddlewareKind.Group, key.Kind, key.Name)}
}

// filterOrder returns a problem if a filter before the hook changes a value that a policy reads, or if a rule asks twice.
//
// A route may set headers for its own policies. Its authentication may set them for those of the Gateway too, and the
// ancestor notes that.
func (p *pass) filterOrder(a *Ancestor, t target, r *Route, m middleware) Problem {
	reads := p.reads.of(t.policy)
	forGateway := t.Kind == KindGateway
	for i, rule := range r.Rules {
		where := fmt.Sprintf("in spec.rules[%d] of %s", i, r.Key)
		asked := false
		for _, f := range p.expand(rule.Filters) {
			value, changed := reads.changedBy(f.Changes, trustedHopsOf(m.gateways) > 0)
			switch isHeader := value.From == expression.Header; {
			case f.Middleware == m.Key && !asked:
				asked = true
			case f.Middleware == m.Key, forGateway && p.asksPool(f.Middleware):
				return Problem{v1alpha1.ReasonFilterOrder, fmt.Sprintf("%s, %s asks the enforcers a second time, so requests count twice: remove it", where, f)}
			case asked:
			case changed && (!isHeader || forGateway && !f.Changes.Authenticates):
				return Problem{v1alpha1.ReasonFilterOrder, fmt.Sprintf("%s, %s changes %s before the enforcers are asked: move Middleware %s before it", where, f, value.Variable(), m.Name)}
			case forGateway && changed:
				a.Ambiguous = cmp.Or(a.Ambiguous, fmt.Sprintf("%s, %s sets %s, so the route's team decides what the policy reads: check that it is your authentication", where, f, value.Variable()))
			case forGateway && f.Changes.Unknown:
				a.Ambiguous = cmp.Or(a.Ambiguous, fmt.Sprintf("%s, %s may change what the policy reads: check it, or move Middleware %s before it", where, f, m.Name))
			}
		}
	}
	return Problem{}
}

// asksPool reports whether a Middleware is a hook that is not idle.
func (p *pass) asksPool(key Key) bool {
	h := p.stored(key)
	return h != nil && !strings.HasPrefix(h.Spec, `{"headers"`)
}

func ruleOfTraefik(t target) Problem {
	if t.rule == "" {
		return Problem{}
	}
	return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("Traefik does not report which rule of %s has matched: remove sectionName, and select requests with when", t.Key)}
}
