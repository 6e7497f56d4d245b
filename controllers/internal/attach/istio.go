package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// addIstioRoutes lists the routes of Istio's Gateways for their pools, and finds those that enforcers confuse.
func (p *pass) addIstioRoutes(routes []*Route) {
	byPool := map[string][]policy.Route{}
	ports := map[string][]portSet{} // of each entry in byPool
	for _, r := range routes {
		for _, name := range r.Attached {
			if g := p.gateways[name]; g != nil && g.implementation == istio && g.object != nil {
				described := policy.Route{Gateway: name.String(), Kind: r.Kind, Namespace: r.Namespace, Name: r.Name, Hostnames: g.hostnamesOf(r), Created: r.Created, Matches: r.Matches}
				for _, rule := range r.Rules {
					described.Rules = append(described.Rules, rule.Name)
				}
				byPool[g.pool.Name] = append(byPool[g.pool.Name], described)
				ports[g.pool.Name] = append(ports[g.pool.Name], g.portsOf(r))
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
		markOtherPorts(list, ports[name])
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
	for _, l := range g.listenersOf(r) {
		if l.Hostname == nil {
			return nil
		}
		hosts = append(hosts, string(*l.Hostname))
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// portSet has the ports at which a route is served.
type portSet = sets.Set[gatewayv1.PortNumber]

func (g *gateway) portsOf(r *Route) portSet {
	ports := portSet{}
	for _, l := range g.listenersOf(r) {
		ports.Insert(l.Port)
	}
	return ports
}

// markOtherPorts makes the matches of a route conditional if one with the same name of a rule is served at a port where it is not.
// Enforcers do not know the port of a request, so host and path alone would select the wrong route there.
func markOtherPorts(routes []policy.Route, ports []portSet) {
	type group struct {
		ports  portSet
		routes []*policy.Route
	}
	groups := map[string]*group{} // by ports; usually there is only one
	for i := range routes {
		if routes[i].Matches == nil {
			continue
		}
		key := fmt.Sprint(sets.List(ports[i]))
		if groups[key] == nil {
			groups[key] = &group{ports: ports[i]}
		}
		groups[key].routes = append(groups[key].routes, &routes[i])
	}
	for _, own := range groups {
		var elsewhere []*policy.Route
		for _, other := range groups {
			if !own.ports.IsSuperset(other.ports) {
				elsewhere = append(elsewhere, other.routes...)
			}
		}
		for _, r := range own.routes {
			if !slices.ContainsFunc(elsewhere, func(other *policy.Route) bool { return mayBeConfused(r, other) }) {
				continue
			}
			r.Matches = slices.Clone(r.Matches)
			for i := range r.Matches {
				r.Matches[i].Conditional = true
			}
		}
	}
}

// mayBeConfused reports whether two routes have a Gateway, the name of a rule and a host in common.
func mayBeConfused(a, b *policy.Route) bool {
	if a.Gateway != b.Gateway || !slices.ContainsFunc(a.Rules, func(name string) bool { return name != "" && slices.Contains(b.Rules, name) }) {
		return false
	}
	return haveCommonHost(a.Hostnames, b.Hostnames)
}

// foreignPods returns a problem if a Gateway of Istio uses the pods that Istio has deployed for another one. They have only
// the label of that one, so the hook does not select them.
func (p *pass) foreignPods(g *gateway) Problem {
	for _, address := range g.object.Spec.Addresses {
		service, rest, _ := strings.Cut(address.Value, ".")
		namespace, _, _ := strings.Cut(rest, ".")
		name, hasSuffix := strings.CutSuffix(service, "-"+string(g.object.Spec.GatewayClassName))
		owner := types.NamespacedName{Namespace: cmp.Or(namespace, g.Name.Namespace), Name: name}
		if hasSuffix && owner != g.Name && p.Gateways.Items[owner] != nil {
			return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s uses the pods of %s, which report all requests as their own: "+
				"remove spec.addresses, or make its listeners a ListenerSet of that Gateway", gatewayKey(g.Name), gatewayKey(owner))}
		}
	}
	return Problem{}
}

// isDeployedByHand reports whether Istio leaves the pods of a Gateway to its user.
func (g *gateway) isDeployedByHand() bool {
	all := g.object.Spec.Addresses
	return len(all) > 1 || len(all) == 1 && ptr.Deref(all[0].Type, gatewayv1.IPAddressType) != gatewayv1.IPAddressType
}

// throughIstio notes why the hook may miss the pods of a Gateway, and the rules of a target that have the same name in Istio
// as a rule of another route.
func (p *pass) throughIstio(a *Ancestor, g *gateway, t target) {
	a.Accepted = p.foreignPods(g)
	a.DeployedByHand = g.isDeployedByHand()
	a.IfNoTraffic = fmt.Sprintf("if clients do send requests, check that the pods of %s have the label %s=%s, and that istioctl proxy-status shows no error",
		a.Key, gatewayv1.GatewayNameLabelKey, a.Name)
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
