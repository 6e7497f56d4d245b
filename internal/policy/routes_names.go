package policy

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Envoy's name of a route depends on the controller:
//
//	Envoy Gateway          httproute/NAMESPACE/NAME/rule/INDEX/match/INDEX/HOST
//	Istio, unnamed rule    NAMESPACE.NAME.INDEX
//	Istio, named rule      the name of the rule
//
// So Istio's names need the routes of the document, and several routes can have the same one.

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

	// Matches and Created, in Unix seconds, tell the route from others with the same names. Only such a route has them.
	Matches []Match `json:"matches,omitempty"`
	Created int64   `json:"created,omitempty"`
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

// Route is RouteAt for a request whose path is not known.
func (s *Snapshot) Route(gateway, name, host string) *request.Route {
	return s.RouteAt(gateway, name, host, "")
}

// RouteAt returns the route for Envoy's name of it, at a Gateway, for a host in lower case and without a port, and for a raw path.
// For an unknown name, the result has only the Gateway. RouteAt does not keep its arguments. It allocates only for the first
// such request, unless the path leaves a doubt. The snapshot may be nil.
func (s *Snapshot) RouteAt(gateway, name, host, path string) *request.Route {
	const entryBytes, candidateBytes = 320, 512
	if s == nil {
		return new(routeNames).resolve(routeName{strings.Clone(gateway), strings.Clone(name), ""}).route
	}
	a := &s.attached
	key := a.names.narrowest(gateway, name, host)
	r, ok := a.resolved.get(key)
	if !ok {
		kept := routeName{strings.Clone(key.gateway), strings.Clone(key.name), strings.Clone(key.pattern)}
		r = a.names.resolve(kept)
		a.resolved.put(kept, r, entryBytes+len(gateway)+len(name)+len(key.pattern)+len(r.route.Domain())+candidateBytes*len(r.candidates), maxResolvedMemory)
	}
	for i := range r.candidates {
		switch c := &r.candidates[i]; {
		case path == "" || !c.accepts(path):
		case c.Conditional:
			return routeOf(r.route.Gateway, applying(possible(r.candidates, path)))
		default:
			return r.routes[i]
		}
	}
	return r.route
}

// resolved is what Envoy's name of a route stands for.
type resolved struct {
	route *request.Route // unless the path decides

	// If several routes with matches have the name: their candidates, and the route of each one alone.
	candidates []candidate
	routes     []*request.Route
}

func (n *routeNames) resolve(key routeName) *resolved {
	if candidates := n.candidates(key); len(candidates) > 0 {
		all := possible(candidates, "?") // no path
		r := &resolved{route: routeOf(key.gateway, applying(all))}
		for i := 0; len(all) > 1 && all[0].route.Matches != nil && i < len(candidates); i++ {
			r.candidates = candidates
			r.routes = append(r.routes, request.NewRoute(candidates[i].describe()))
		}
		return r
	}
	if r, ok := n.ofEnvoyGateway(key); ok {
		return &resolved{route: request.NewRoute(r)}
	}
	if r := n.byIndex(key); r.route != nil {
		return &resolved{route: request.NewRoute(r.describe())}
	}
	return &resolved{route: routeOf(key.gateway, nil)}
}

// routeOf returns the route for a request to which the policies of some rules apply.
func routeOf(gateway string, rules []rule) *request.Route {
	if len(rules) == 0 {
		return request.NewRoute(request.Route{Gateway: gateway})
	}
	var others []request.Route
	for _, r := range rules[1:] {
		others = append(others, r.describe())
	}
	return request.NewRoute(rules[0].describe(), others...)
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
