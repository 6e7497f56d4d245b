package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// collision is a rule that enforcers can take for one of another route.
type collision struct {
	policy.Collision
	acrossPorts bool // see collisionsAcrossPorts
}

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
			if r := &list[i]; !shared[r] {
				r.Created = 0
				r.Matches = nil
			}
		}
		pool := p.plan.Pools[name]
		pool.Routes = list
		p.plan.Pools[name] = pool
		for _, c := range policy.Collisions(list) {
			key := Key{c.Route.Kind, c.Route.Namespace, c.Route.Name}
			p.collisions[key] = append(p.collisions[key], collision{Collision: c})
		}
		for _, c := range collisionsAcrossPorts(list, ports[name]) {
			key := Key{c.Route.Kind, c.Route.Namespace, c.Route.Name}
			p.collisions[key] = append(p.collisions[key], collision{Collision: c, acrossPorts: true})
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

// waypoint returns a problem if a Gateway is a waypoint of Istio's ambient mode, for which Istio ignores the hook.
func (p *pass) waypoint(name types.NamespacedName) Problem {
	g := p.Gateways.Items[name]
	if g == nil {
		return Problem{}
	}
	hasTunnel := slices.ContainsFunc(g.Spec.Listeners, func(l gatewayv1.Listener) bool { return l.Protocol == "HBONE" })
	if p.controllerOf(g) == "istio.io/mesh-controller" || hasTunnel && !slices.ContainsFunc(g.Spec.Listeners, servesHTTP) {
		return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s is a waypoint, which Sluice does not support: "+
			"limit at an ingress Gateway, or give the service a sidecar and follow docs/mesh.md", gatewayKey(name))}
	}
	return Problem{}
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

// sharedPods describes the effect if another Gateway names the same Service as one that is deployed by hand, or returns "".
// The manager cannot tell whose label the pods have.
func (p *pass) sharedPods(g *gateway) string {
	isOwn := func(address gatewayv1.GatewaySpecAddress) bool {
		return slices.ContainsFunc(g.object.Spec.Addresses, func(own gatewayv1.GatewaySpecAddress) bool { return own.Value == address.Value })
	}
	for _, name := range sortedNames(p.Gateways.Items) {
		if name != g.Name && slices.ContainsFunc(p.Gateways.Items[name].Spec.Addresses, isOwn) {
			return fmt.Sprintf("%s has the same pods as %s, so all requests count for the Gateway in their label, and the other has no limits: "+
				"give each its own pods, or join their listeners in one Gateway", gatewayKey(g.Name), gatewayKey(name))
		}
	}
	return ""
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
	if a.DeployedByHand {
		a.warn(v1alpha1.ReasonUnsupported, p.sharedPods(g))
	}
	a.IfNoTraffic = fmt.Sprintf("if clients do send requests, check that the pods of %s have the label %s=%s, and that istioctl proxy-status shows no error",
		a.Key, gatewayv1.GatewayNameLabelKey, a.Name)
	for _, c := range p.collisions[t.Key] {
		if c.Route.Gateway != a.name().String() || t.rule != "" && t.rule != c.Rule {
			continue
		}
		both := fmt.Sprintf("Istio has the name %s for rules of both %s and %s", c.Name, t.Key, Key{c.Other.Kind, c.Other.Namespace, c.Other.Name})
		const samePaths = ", and their paths do not tell them apart"
		switch {
		case c.acrossPorts:
			a.Ambiguous = cmp.Or(a.Ambiguous, both+", and enforcers do not know the port of a request, so it can count for the wrong route: rename one of them")
		case c.Excluded:
			a.Programmed = cmp.Or(a.Programmed, Problem{v1alpha1.ReasonAmbiguousRoute, both + samePaths + ", so the policy does not apply to some requests: rename the rule"})
		default:
			a.Ambiguous = cmp.Or(a.Ambiguous, both+samePaths+", so the policies of both routes apply to both rules: rename one of them")
		}
	}
}
