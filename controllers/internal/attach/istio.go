package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// addIstioRoutes lists the routes of Istio's Gateways for their pools, and finds those that enforcers confuse.
func (p *pass) addIstioRoutes(routes []*Route) {
	byPool := map[string][]policy.Route{}
	for _, r := range routes {
		for _, name := range r.Attached {
			if g := p.gateways[name]; g != nil && g.implementation == istio && g.object != nil {
				described := policy.Route{Gateway: name.String(), Kind: r.Kind, Namespace: r.Namespace, Name: r.Name, Hostnames: g.hostnamesOf(r), Created: r.Created, Matches: r.Matches}
				for _, rule := range r.Rules {
					described.Rules = append(described.Rules, rule.Name)
				}
				byPool[g.pool.Name] = append(byPool[g.pool.Name], described)
			}
		}
	}
	for name, list := range byPool {
		shared := policy.SharedNames(list)
		for i := range list {
			if r := &list[i]; shared[r] {
				p.sharesNames[Key{r.Kind, r.Namespace, r.Name}] = true
			} else {
				r.Created, r.Matches = 0, nil
			}
		}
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
		case (!slices.Contains(sections, "") || strings.Contains(string(l.Name), "/")) && !slices.Contains(sections, string(l.Name)): // a ListenerSet's has a slash
		case l.Hostname == nil:
			return nil
		default:
			hosts = append(hosts, string(*l.Hostname))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// throughIstio notes the rules of a target that have the same name in Istio as a rule of another route.
func (p *pass) throughIstio(a *Ancestor, t target) {
	if p.sharesNames[t.Key] {
		a.Needs = cmp.Or(a.Needs, "a rule with the same name as one of another route")
	}
	for _, c := range p.collisions[t.Key] {
		if c.Route.Gateway != a.name().String() || t.rule != "" && t.rule != c.Rule {
			continue
		}
		both := fmt.Sprintf("Istio has the name %s for rules of both %s and %s, and their paths do not tell them apart", c.Name, t.Key, Key{c.Other.Kind, c.Other.Namespace, c.Other.Name})
		if c.Excluded {
			a.Programmed = cmp.Or(a.Programmed, Problem{v1alpha1.ReasonAmbiguousRoute, both + ", so the policy does not apply to some requests: rename the rule"})
		} else {
			a.Ambiguous = cmp.Or(a.Ambiguous, both+", so the policies of both routes apply to both rules: rename one of them")
		}
	}
}
