package attach

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/policy"
)

// portSet has the ports at which a route is served.
type portSet = sets.Set[gatewayv1.PortNumber]

func (g *gateway) portsOf(r *Route) portSet {
	ports := portSet{}
	for _, l := range g.listenersOf(r) {
		ports.Insert(l.Port)
	}
	return ports
}

// collisionsAcrossPorts returns the rules that host and path tell apart only if their routes are served at the same ports.
// Ports has those of each route. Enforcers still decide by host and path, so that a limit which works stays in force.
func collisionsAcrossPorts(routes []policy.Route, ports []portSet) []policy.Collision {
	type group struct {
		ports  portSet
		routes []*policy.Route
	}
	routes = slices.Clone(routes)
	groups := map[string]*group{} // by ports; usually there is only one
	for i := range routes {
		if routes[i].Matches == nil { // it shares no name
			continue
		}
		key := fmt.Sprint(sets.List(ports[i]))
		if groups[key] == nil {
			groups[key] = &group{ports: ports[i]}
		}
		groups[key].routes = append(groups[key].routes, &routes[i])
	}
	if len(groups) < 2 {
		return nil
	}
	for _, own := range groups {
		var elsewhere []*policy.Route
		for _, other := range groups {
			if !own.ports.IsSuperset(other.ports) {
				elsewhere = append(elsewhere, other.routes...)
			}
		}
		for _, r := range own.routes {
			if slices.ContainsFunc(elsewhere, func(other *policy.Route) bool { return mayBeConfused(r, other) }) {
				r.Matches = conditional(r.Matches)
			}
		}
	}
	return policy.Collisions(routes)
}

// conditional returns matches that also depend on something else than their path.
func conditional(matches []policy.Match) []policy.Match {
	matches = slices.Clone(matches)
	for i := range matches {
		matches[i].Conditional = true
	}
	return matches
}

// mayBeConfused reports whether two routes have a Gateway, the name of a rule and a host in common.
func mayBeConfused(a, b *policy.Route) bool {
	isShared := func(name string) bool { return name != "" && slices.Contains(b.Rules, name) }
	return a.Gateway == b.Gateway && slices.ContainsFunc(a.Rules, isShared) && haveCommonHost(a.Hostnames, b.Hostnames)
}
