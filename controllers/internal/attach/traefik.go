package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/hook"
)

// middleware is the state of the Middleware of a route.
type middleware struct {
	gateway *gateway // that its address names
	problem Problem  // why it is not in place
}

func middlewareKey(r *Route) Key {
	return Key{hook.MiddlewareKind.Kind, r.Namespace, hook.MiddlewareName(r.Kind, r.Name)}
}

// planMiddlewares writes a Middleware for each route of Traefik that a policy targets, and for each one whose
// Middleware a route refers to. Traefik answers 404 for a route with a missing Middleware.
func (p *pass) planMiddlewares(routes []*Route) {
	if !p.unreadableRoutes().none() {
		for _, h := range p.Hooks[hook.MiddlewareKind.Kind].Items {
			p.kept[h.Key] = true
		}
	}
	referenced, targeted := map[Key]bool{}, map[Key]bool{}
	for _, r := range routes {
		for _, rule := range r.Rules {
			for _, name := range rule.Middlewares {
				referenced[Key{hook.MiddlewareKind.Kind, r.Namespace, name}] = true
			}
		}
	}
	for i := range p.Policies {
		for _, t := range p.Policies[i].Spec.TargetRefs {
			targeted[Key{string(t.Kind), p.Policies[i].Namespace, string(t.Name)}] = true
		}
	}
	for _, r := range routes {
		isTargeted := targeted[r.Key]
		for _, name := range r.Attached {
			if g := p.gateways[name]; g != nil && g.implementation == traefik {
				g.routes = append(g.routes, r)
				isTargeted = isTargeted || targeted[gatewayKey(name)]
			}
		}
		if isReferenced := referenced[middlewareKey(r)]; isReferenced || isTargeted {
			p.planMiddleware(r, isReferenced)
		}
	}
}

func (p *pass) planMiddleware(r *Route, referenced bool) {
	key, owner := middlewareKey(r), &metav1.ObjectMeta{Namespace: r.Namespace, Name: r.Name, UID: r.UID}
	switch g, undecided := p.traefikOf(r); {
	case g != nil:
		_, problem := p.ensure(hook.Middleware(r.Kind, owner, g.Name.String(), g.pool.forTraefik()))
		p.middlewares[r.Key] = middleware{g, problem}
	case undecided && p.stored(key) != nil:
		p.kept[key] = true
	case referenced:
		p.ensure(idleMiddleware(r.Kind, owner))
	}
}

// traefikOf returns the first Gateway of a route that Traefik runs and that a pool serves, or nil. Undecided means
// that a pool lists another one, which may be Traefik's and has a problem.
//
// Before any Gateway has accepted the route, all its parents count. So the Middleware exists when the first request arrives.
func (p *pass) traefikOf(r *Route) (_ *gateway, undecided bool) {
	parents := r.Attached
	if len(parents) == 0 {
		parents = r.Parents
	}
	for _, name := range parents {
		switch g := p.gateways[name]; {
		case g == nil:
		case g.implementation == traefik && g.Accepted.none():
			return g, false
		case g.implementation == traefik || g.implementation == "":
			undecided = true
		}
	}
	return nil, undecided
}

// idleMiddleware returns the Middleware of a route that no pool serves. It only removes an unused header,
// because Traefik rejects an empty one.
func idleMiddleware(kind string, route metav1.Object) *unstructured.Unstructured {
	u := hook.Middleware(kind, route, "", hook.Pool{})
	u.Object["spec"] = map[string]any{"headers": map[string]any{"customRequestHeaders": map[string]any{"Sluice-Unused": ""}}}
	return u
}

// attachToTraefik checks that Traefik asks the pool of a Gateway about a route, and returns the Gateway that it names then.
func (p *pass) attachToTraefik(g *gateway, r *Route) (via *gateway, accepted, programmed Problem) {
	m := p.middlewares[r.Key]
	if m.gateway.pool != g.pool {
		return g, sharedMiddleware(r, m.gateway), Problem{}
	}
	return m.gateway, Problem{}, cmp.Or(m.problem, filterMissing(r, true))
}

// attachAllToTraefik checks that Traefik asks about all routes of a Gateway, as the Gateway's policies need.
func (p *pass) attachAllToTraefik(g *gateway) (accepted, programmed Problem) {
	if unreadable := p.unreadableRoutes(); !unreadable.none() {
		return unreadable, Problem{}
	}
	others := 0
	for _, r := range g.routes {
		m := p.middlewares[r.Key]
		switch problem := cmp.Or(m.problem, filterMissing(r, false)); {
		case m.gateway != g:
			return sharedMiddleware(r, m.gateway), Problem{}
		case problem.none():
		case programmed.none():
			programmed = problem
		default:
			others++
		}
	}
	if others > 0 {
		programmed.Message = fmt.Sprintf("%d routes are not limited; first, %s", others+1, programmed.Message)
	}
	return Problem{}, programmed
}

func sharedMiddleware(r *Route, named *gateway) Problem {
	return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s has several Gateways of Traefik, and its Middleware can name only %s: use one route for each Gateway",
		r.Key, gatewayKey(named.Name))}
}

// filterMissing returns the lines to add if a rule does not refer to the route's Middleware. Rules without
// backends, such as redirects, count only if a policy names the route itself.
func filterMissing(r *Route, named bool) Problem {
	key := middlewareKey(r)
	var rules []string
	for i, rule := range r.Rules {
		if (named || rule.Forwards) && !slices.Contains(rule.Middlewares, key.Name) {
			rules = append(rules, fmt.Sprintf("spec.rules[%d]", i))
		}
	}
	if len(rules) == 0 {
		return Problem{}
	}
	return Problem{v1alpha1.ReasonFilterMissing, fmt.Sprintf("Traefik does not ask the enforcers about %s: add this to the filters of %s, after any authentication:\n"+
		"- type: ExtensionRef\n  extensionRef: {group: %s, kind: %s, name: %s}",
		r.Key, strings.Join(rules, " and "), hook.MiddlewareKind.Group, key.Kind, key.Name)}
}
