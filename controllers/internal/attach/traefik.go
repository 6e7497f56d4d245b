package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file writes the Middlewares of Traefik. traefik_status.go says what they do for a policy.

// middleware is the state of the Middleware of a route.
type middleware struct {
	Key
	gateways []*gateway // that its address names; all in one pool
	problem  Problem    // why it is not in place
}

func middlewareKey(namespace, name string) Key { return Key{hook.MiddlewareKind.Kind, namespace, name} }

// ownMiddleware returns the Middleware that is named after a route.
func ownMiddleware(r *Route) Key {
	return middlewareKey(r.Namespace, hook.MiddlewareName(r.Kind, r.Name))
}

// planMiddlewares writes a Middleware for each route of Traefik that a policy targets. It also keeps each one that a route or a
// chain refers to, because Traefik answers 404 for a route with a missing Middleware.
func (p *pass) planMiddlewares(routes []*Route) {
	stored := p.Hooks[hook.MiddlewareKind.Kind].Items
	if !p.unreadableRoutes().none() {
		for _, h := range stored {
			p.kept[h.Key] = true
		}
	}
	referenced := p.referencedMiddlewares(routes)
	taken := map[Key]bool{}
	for _, r := range routes {
		taken[ownMiddleware(r)] = true
	}
	for _, r := range routes {
		policies := p.byTarget[r.Key]
		for _, name := range r.Attached {
			if g := p.gateways[name]; g != nil && g.implementation == traefik {
				g.routes = append(g.routes, r)
				policies = slices.Concat(policies, p.byTarget[gatewayKey(name)])
			}
		}
		key := p.middlewareOf(r, taken)
		taken[key] = true
		if referenced[key] || len(policies) > 0 {
			p.planMiddleware(r, key, referenced[key], policies)
		}
	}
	for _, name := range sortedNames(stored) {
		if h := stored[name]; h.Ours && referenced[h.Key] && !p.kept[h.Key] {
			p.disconnect(h.Key)
		}
	}
}

// referencedMiddlewares returns those in the filters of routes, and in the chains of users.
func (p *pass) referencedMiddlewares(routes []*Route) map[Key]bool {
	all := map[Key]bool{}
	for _, r := range routes {
		for _, rule := range r.Rules {
			for _, f := range slices.Concat(rule.Filters, rule.BackendFilters) {
				all[f.Middleware] = true
			}
		}
	}
	for _, h := range p.Hooks[hook.MiddlewareKind.Kind].Items {
		for i := 0; !h.Ours && i < len(h.Chain); i++ {
			all[h.Chain[i]] = true
		}
	}
	return all
}

// middlewareOf returns the Middleware that asks about a route. That is the route's own, unless the route refers to a hook that
// no other route has taken: it was renamed, and has kept its filter.
func (p *pass) middlewareOf(r *Route, taken map[Key]bool) Key {
	own := ownMiddleware(r)
	adopted := Key{}
	for _, rule := range r.Rules {
		for _, f := range p.expand(rule.Filters) {
			switch key := f.Middleware; {
			case key == own:
				return own
			case key.Namespace == r.Namespace && p.stored(key) != nil && !taken[key] && !hook.IsPart(key.Name):
				adopted = cmp.Or(adopted, key)
			}
		}
	}
	return cmp.Or(adopted, own)
}

// planMiddleware writes the Middleware of a route, to which some policies apply.
func (p *pass) planMiddleware(r *Route, key Key, referenced bool, policies []*v1alpha1.RateLimitPolicy) {
	switch gateways, undecided := p.traefiksOf(r); {
	case len(gateways) > 0:
		route := hook.Route{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name, TrustedHops: trustedHopsOf(gateways), KeepsForwarded: p.readsForwarded(key, policies)}
		route.MaxWait = gateways[0].MaxWait
		for _, g := range gateways {
			route.Gateways = append(route.Gateways, g.Name.String())
			route.MaxWait = min(route.MaxWait, g.MaxWait) // Traefik does not say through which one a request came
		}
		m := middleware{Key: key, gateways: gateways, problem: p.writeMiddleware(key, route, gateways[0].pool)}
		if !m.problem.none() {
			p.keepMiddleware(key)
		}
		p.middlewares[r.Key] = m
	case undecided && p.stored(key) != nil:
		p.keepMiddleware(key)
	case referenced:
		p.disconnect(key)
	}
}

// writeMiddleware stops at the first problem, because a Middleware without its CA or one of its parts would break the route.
func (p *pass) writeMiddleware(key Key, route hook.Route, pool *Pool) Problem {
	to := pool.forTraefik()
	if p.usesTLS(key, pool) {
		if pool.CA == "" {
			return pool.noCertificate()
		}
		if problem := p.writer.EnsureCA(key.Namespace, p.authorities()); !problem.none() {
			return problem
		}
		to.CA = pool.CA
	}
	for _, u := range hook.Middlewares(key.Name, route, to) {
		if _, problem := p.ensure(u); !problem.none() {
			return problem
		}
	}
	return Problem{}
}

// usesTLS reports whether a Middleware calls its pool with TLS. With mode Permissive it keeps its protocol, as in forEnvoy.
func (p *pass) usesTLS(key Key, pool *Pool) bool {
	_, ask := hook.PartNames(key.Name)
	stored := cmp.Or(p.stored(middlewareKey(key.Namespace, ask)), p.stored(key))
	hadTLS := pool.Former.TLS || stored != nil && strings.Contains(stored.Spec, `"caSecret"`)
	return pool.requiresTLS() || hadTLS && pool.offersTLS()
}

// authorities returns the CAs of all pools with Gateways, because the routes of one namespace can ask different pools.
func (p *pass) authorities() string {
	var all []string
	for _, pool := range p.Pools {
		all = append(all, pool.CA)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "")
}

// keepMiddleware leaves a Middleware and its parts as they are.
func (p *pass) keepMiddleware(key Key) {
	clean, ask := hook.PartNames(key.Name)
	p.kept[key] = true
	p.kept[middlewareKey(key.Namespace, clean)] = true
	p.kept[middlewareKey(key.Namespace, ask)] = true
}

// disconnect makes a Middleware stop calling its pool.
func (p *pass) disconnect(key Key) {
	if _, problem := p.ensure(hook.IdleMiddleware(key.Namespace, key.Name)); !problem.none() {
		p.keepMiddleware(key)
		_, ask := hook.PartNames(key.Name)
		p.noteLeftover(cmp.Or(p.stored(middlewareKey(key.Namespace, ask)), p.stored(key)), problem)
	}
}

// traefiksOf returns the Gateways that the Middleware of a route names: the first one that Traefik runs and that a pool serves,
// and the others that can share a Middleware with it. Undecided means that a pool lists a Gateway that it cannot read.
//
// Before any Gateway has accepted the route, all its parents count. So the Middleware exists when the first request arrives.
func (p *pass) traefiksOf(r *Route) (all []*gateway, undecided bool) {
	parents := r.Attached
	if len(parents) == 0 {
		parents = r.Parents
	}
	for _, name := range parents {
		switch g := p.gateways[name]; {
		case g == nil:
		case g.implementation == "":
			undecided = true
		case g.implementation != traefik || g.refused:
		case !g.Accepted.none():
			undecided = true
		case len(all) == 0 || g.whyApartFrom(all) == "":
			all = append(all, g)
		}
	}
	return all, undecided
}

// whyApartFrom says why a Gateway cannot share a Middleware with some others, or returns "".
func (g *gateway) whyApartFrom(others []*gateway) string {
	switch hops := trustedHopsOf(others); {
	case g.pool != others[0].pool:
		return "can ask only one pool"
	case g.TrustedHops > 0 && hops > 0 && g.TrustedHops != hops:
		return "has one value of trustedHops"
	case len(others) == policy.MaxColliding:
		return fmt.Sprintf("can name only %d of them", policy.MaxColliding)
	}
	return ""
}

// trustedHopsOf returns the hops of a Middleware. At a Gateway without any, Traefik drops the client's X-Forwarded-For.
func trustedHopsOf(gateways []*gateway) (hops int) {
	for _, g := range gateways {
		hops = max(hops, g.TrustedHops)
	}
	return hops
}

// readsForwarded reports whether a policy may read a header that trustForwardHeader: false would remove. Until its latest
// version is accepted, an earlier one may be in force, so the Middleware stays as it is.
func (p *pass) readsForwarded(key Key, policies []*v1alpha1.RateLimitPolicy) bool {
	stored := p.stored(key)
	kept := stored != nil && strings.HasPrefix(stored.Spec, `{"forwardAuth"`) && !strings.Contains(stored.Spec, `"trustForwardHeader":false`)
	return slices.ContainsFunc(policies, func(policy *v1alpha1.RateLimitPolicy) bool {
		return p.reads.of(policy).readsHeader(hook.IsForwarded) || kept && !isAccepted(policy)
	})
}

func isAccepted(p *v1alpha1.RateLimitPolicy) bool {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionAccepted)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == p.Generation
}
