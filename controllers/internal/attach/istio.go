package attach

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/enforcer/policy"
)

// addIstioRoutes lists the routes of Istio's Gateways for their pools, and finds those that enforcers confuse.
func (p *pass) addIstioRoutes(routes []*Route) {
	byPool := map[string][]policy.Route{}
	for _, r := range routes {
		for _, name := range r.Attached {
			if g := p.gateways[name]; g != nil && g.implementation == istio {
				described := policy.Route{Gateway: name.String(), Kind: r.Kind, Namespace: r.Namespace, Name: r.Name, Hostnames: g.hostnamesOf(r)}
				for _, rule := range r.Rules {
					described.Rules = append(described.Rules, rule.Name)
				}
				byPool[g.pool.Name] = append(byPool[g.pool.Name], described)
			}
		}
	}
	for name, list := range byPool {
		pool := p.plan.Pools[name]
		pool.Routes = list
		p.plan.Pools[name] = pool
		for _, c := range policy.Collisions(list) {
			key := Key{c.Route.Kind, c.Route.Namespace, c.Route.Name}
			p.collisions[key] = append(p.collisions[key], c)
		}
	}
}

// hostnamesOf returns the hostnames of a route. One without any has those of its listeners. Nil stands for all hosts.
func (g *gateway) hostnamesOf(r *Route) (hosts []string) {
	if len(r.Hostnames) > 0 {
		return r.Hostnames
	}
	sections := r.Sections[g.Name]
	for _, l := range g.object.Spec.Listeners {
		switch {
		case !slices.Contains(sections, "") && !slices.Contains(sections, string(l.Name)):
		case l.Hostname == nil:
			return nil
		default:
			hosts = append(hosts, string(*l.Hostname))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// ambiguity describes a rule of a target that has the same name in Istio as a rule of another route, or returns "".
func (p *pass) ambiguity(gateway types.NamespacedName, t target) string {
	for _, c := range p.collisions[t.Key] {
		if c.Route.Gateway == gateway.String() && (t.rule == "" || t.rule == c.Rule) {
			return fmt.Sprintf("Istio has the name %s for rules of both %s and %s, so the policies of both routes apply to both rules: rename one of them",
				c.Name, t.Key, Key{c.Other.Kind, c.Other.Namespace, c.Other.Name})
		}
	}
	return ""
}
