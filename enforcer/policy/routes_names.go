package policy

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// Envoy's name of a route depends on the controller:
//
//	Envoy Gateway          httproute/NAMESPACE/NAME/rule/INDEX/match/INDEX/HOST
//	Istio, unnamed rule    NAMESPACE.NAME.INDEX
//	Istio, named rule      the name of the rule
//
// So Istio's names need the routes of the document, and several routes can have the same one.

// MaxColliding is the highest number of routes whose policies apply to one request because Istio gives them the same name.
// Routes with a more specific hostname come first, then the order of the document counts.
const MaxColliding = 8

// Route is an HTTPRoute or GRPCRoute of one Gateway whose proxy reports only Envoy's name of a route.
type Route struct {
	Gateway   string `json:"gateway"` // namespace/name
	Kind      string `json:"kind"`    // request.HTTPRoute or request.GRPCRoute
	Namespace string `json:"namespace"`
	Name      string `json:"name"`

	// Hostnames may begin with "*.". Without any, the route has all hosts.
	Hostnames []string `json:"hostnames,omitempty"`

	// Rules has the name of each rule, or "" for a rule without one.
	Rules []string `json:"rules,omitempty"`
}

// Compare orders routes by Gateway, namespace, name and kind.
func (r *Route) Compare(o *Route) int {
	return cmp.Or(cmp.Compare(r.Gateway, o.Gateway), cmp.Compare(r.Namespace, o.Namespace), cmp.Compare(r.Name, o.Name), cmp.Compare(r.Kind, o.Kind))
}

// Target returns the route as the target of a policy in its namespace.
func (r *Route) Target() Target { return Target{Kind: r.Kind, Name: r.Name} }

// istioName returns Istio's name for the rule with an index.
func (r *Route) istioName(rule int) string {
	if name := r.Rules[rule]; name != "" {
		return name
	}
	return r.Namespace + "." + r.Name + "." + strconv.Itoa(rule)
}

// patterns returns the hostnames without the star of a wildcard. The pattern for all hosts is "".
func (r *Route) patterns() []string {
	if len(r.Hostnames) == 0 {
		return []string{""}
	}
	all := make([]string, len(r.Hostnames))
	for i, h := range r.Hostnames {
		all[i] = strings.TrimPrefix(h, "*")
	}
	return all
}

// wider returns the next pattern that includes a host or another pattern: a.b.c, .b.c, .c and "".
func wider(pattern string) string {
	if i := strings.IndexByte(pattern[min(1, len(pattern)):], '.'); i >= 0 {
		return pattern[i+1:]
	}
	return ""
}

// routeName is Envoy's name of a route at a Gateway, for the hosts of a pattern.
type routeName struct{ gateway, name, pattern string }

// rule is a rule of a route, by its index.
type rule struct {
	route *Route
	index int
}

// describe returns the rule as requests have it. An index outside the rules stands for an unnamed rule.
func (r rule) describe() request.Route {
	out := request.Route{Gateway: r.route.Gateway, Kind: r.route.Kind, Namespace: r.route.Namespace, Name: r.route.Name}
	if r.index >= 0 && r.index < len(r.route.Rules) {
		out.Rule = r.route.Rules[r.index]
	}
	return out
}

// routeNames finds the routes of a document.
type routeNames struct {
	rules  map[routeName][]rule // by Istio's name
	routes map[routeID]*Route
}

type routeID struct{ gateway, kind, namespace, name string }

func newRouteNames(routes []Route) routeNames {
	n := routeNames{map[routeName][]rule{}, make(map[routeID]*Route, len(routes))}
	for i := range routes {
		r := &routes[i]
		n.routes[routeID{r.Gateway, r.Kind, r.Namespace, r.Name}] = r
		patterns := r.patterns()
		for j := range r.Rules {
			name := r.istioName(j)
			for _, pattern := range patterns {
				key := routeName{r.Gateway, name, pattern}
				n.rules[key] = append(n.rules[key], rule{r, j})
			}
		}
	}
	return n
}

// narrowest returns the key of the most specific pattern that includes a host, among the rules with a name. If there is
// none, the key has no pattern.
func (n *routeNames) narrowest(gateway, name, host string) routeName {
	for ; host != "" && len(n.rules) > 0; host = wider(host) {
		if key := (routeName{gateway, name, host}); n.rules[key] != nil {
			return key
		}
	}
	return routeName{gateway, name, ""}
}

// matching returns the rules with a name whose hostnames include a pattern: one rule for each route, at most MaxColliding.
func (n *routeNames) matching(key routeName) (found []rule) {
	for {
		for _, r := range n.rules[key] {
			if len(found) == MaxColliding {
				return found
			}
			if !slices.ContainsFunc(found, func(o rule) bool { return o.route == r.route }) {
				found = append(found, r)
			}
		}
		if key.pattern == "" {
			return found
		}
		key.pattern = wider(key.pattern)
	}
}

// Route returns the route for Envoy's name of it, at a Gateway, for a host in lower case and without a port. For an unknown
// name, the result has only the Gateway. Route does not keep its arguments, and allocates only for the first such request.
// The snapshot may be nil.
func (s *Snapshot) Route(gateway, name, host string) *request.Route {
	const entryBytes = 320
	if s == nil {
		return new(routeNames).resolve(routeName{strings.Clone(gateway), strings.Clone(name), ""})
	}
	a := &s.attached
	key := a.names.narrowest(gateway, name, host)
	route, ok := a.resolved.get(key)
	if !ok {
		kept := routeName{strings.Clone(key.gateway), strings.Clone(key.name), strings.Clone(key.pattern)}
		route = a.names.resolve(kept)
		a.resolved.put(kept, route, entryBytes+len(gateway)+len(name)+len(key.pattern)+len(route.Domain()), maxResolvedMemory)
	}
	return route
}

func (n *routeNames) resolve(key routeName) *request.Route {
	var all []request.Route
	for _, r := range n.matching(key) {
		all = append(all, r.describe())
	}
	if len(all) > 0 {
		return request.NewRoute(all[0], all[1:]...)
	}
	if r, ok := n.ofEnvoyGateway(key); ok {
		return request.NewRoute(r)
	}
	if r := n.byIndex(key); r.route != nil {
		return request.NewRoute(r.describe())
	}
	return request.NewRoute(request.Route{Gateway: key.gateway})
}

// ofEnvoyGateway reads a name of Envoy Gateway. The rule has a name only if the document has the route.
func (n *routeNames) ofEnvoyGateway(key routeName) (_ request.Route, ok bool) {
	parts := strings.SplitN(key.name, "/", 6)
	if len(parts) < 5 || request.RouteKind(parts[0]) == "" || parts[3] != "rule" || strings.Contains(parts[1]+parts[2], ":") {
		return request.Route{}, false
	}
	id := routeID{key.gateway, request.RouteKind(parts[0]), parts[1], parts[2]}
	index, err := strconv.Atoi(parts[4])
	if r := n.routes[id]; r != nil && err == nil {
		return rule{r, index}.describe(), true
	}
	return request.Route{Gateway: id.gateway, Kind: id.kind, Namespace: id.namespace, Name: id.name}, true
}

// byIndex returns the rule for NAMESPACE.NAME.INDEX, whatever its name and hosts are. Its route is nil if no such rule exists. Older
// releases of Istio name all rules that way. The proxy may also have a newer version of the route than the document.
func (n *routeNames) byIndex(key routeName) rule {
	namespace, rest, _ := strings.Cut(key.name, ".")
	end := strings.LastIndexByte(rest, '.')
	index, err := strconv.Atoi(rest[end+1:])
	if end < 0 || err != nil {
		return rule{}
	}
	find := func(kind string) *Route { return n.routes[routeID{key.gateway, kind, namespace, rest[:end]}] }
	return rule{cmp.Or(find(request.HTTPRoute), find(request.GRPCRoute)), index}
}

// Collision says that an enforcer cannot tell the requests of a rule from those of another route. Both have the same name in
// Istio, and a host in common. The policies of both apply to these requests.
type Collision struct {
	Route, Other *Route
	Rule         string // of Route; "" for a rule without a name
	Name         string // Istio's name for both
}

// Collisions returns one Collision for each rule that has any, in the order of the routes.
func Collisions(routes []Route) (all []Collision) {
	n, others := newRouteNames(routes), map[rule]*Route{}
	note := func(r rule, other *Route) {
		if known := others[r]; other != r.route && (known == nil || other.Compare(known) < 0) {
			others[r] = other
		}
	}
	for key, rules := range n.rules {
		for _, r := range rules {
			for _, other := range n.matching(key) {
				note(r, other.route)
				note(other, r.route)
			}
		}
	}
	for i := range routes {
		r := &routes[i]
		for j, name := range r.Rules {
			if other := others[rule{r, j}]; other != nil {
				all = append(all, Collision{Route: r, Other: other, Rule: name, Name: r.istioName(j)})
			}
		}
	}
	return all
}
