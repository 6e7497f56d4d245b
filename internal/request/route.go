package request

import (
	"iter"
	"strings"
)

// The kinds of the Gateway API to which a policy can attach.
const (
	Gateway   = "Gateway"
	HTTPRoute = "HTTPRoute"
	GRPCRoute = "GRPCRoute"
)

// RoutePrefix begins the domain of every Route. No policy has a domain with a colon.
const RoutePrefix = "gateway:"

// Route says where a request has entered the cluster.
type Route struct {
	Gateway string // namespace/name

	// Kind is HTTPRoute or GRPCRoute. Kind, Namespace and Name are empty if no route has matched.
	Kind, Namespace, Name string

	// Rule is the name of the route's rule. It is empty for a rule without a name.
	Rule string

	domain string // see NewRoute
}

// MaxRoutes is the highest number of routes, or of Gateways, whose policies apply to one request.
const MaxRoutes = 8

// NewRoute returns a copy of r whose method Domain does not allocate, for a front end that keeps routes. Don't change it.
// Others are further routes that the proxy may have matched instead, or further Gateways through which the request may have
// come, with the Kind Gateway. Their policies apply too.
func NewRoute(r Route, others ...Route) *Route {
	r.domain = ""
	r.domain = r.Domain()
	for i := range others {
		r.domain += ":" + others[i].Path()
	}
	return &r
}

// Domain returns the Request.Domain that selects the policies of the Gateway, the route and the rule. An example is
// gateway:edge/public:httproute/shop/cart/checkout.
func (r *Route) Domain() string {
	switch {
	case r.domain != "":
		return r.domain
	case r.Kind == "":
		return RoutePrefix + r.Gateway
	}
	return RoutePrefix + r.Gateway + ":" + r.Path()
}

// Path returns KIND/NAMESPACE/NAME with the kind in lower case, and /RULE if the rule has a name.
func (r *Route) Path() string {
	path := strings.ToLower(r.Kind) + "/" + r.Namespace + "/" + r.Name
	if r.Rule != "" {
		path += "/" + r.Rule
	}
	return path
}

// Equal reports whether two routes have the same fields.
func (r Route) Equal(o Route) bool {
	r.domain = ""
	o.domain = ""
	return r == o
}

// RouteKind returns HTTPRoute or GRPCRoute for its name in lower case, and otherwise "".
func RouteKind(lower string) string {
	switch lower {
	case "httproute":
		return HTTPRoute
	case "grpcroute":
		return GRPCRoute
	}
	return ""
}

// IsRouteDomain reports whether a domain has the form of Route.Domain.
func IsRouteDomain(domain string) bool { return strings.HasPrefix(domain, RoutePrefix) }

// SplitRouteDomain returns the Gateway in the domain of a Route, and the paths of its routes with colons between them.
func SplitRouteDomain(domain string) (gateway, paths string) {
	gateway, paths, _ = strings.Cut(strings.TrimPrefix(domain, RoutePrefix), ":")
	return gateway, paths
}

// CutGateway returns NAMESPACE/NAME if a path of SplitRouteDomain is that of a further Gateway.
func CutGateway(path string) (gateway string, ok bool) { return strings.CutPrefix(path, "gateway/") }

// RouteGateways yields the Gateways in the domain of a Route.
func RouteGateways(domain string) iter.Seq[string] {
	return func(yield func(string) bool) {
		gateway, paths := SplitRouteDomain(domain)
		for more := yield(gateway); more && paths != ""; {
			var path string
			path, paths, _ = strings.Cut(paths, ":")
			if gateway, ok := CutGateway(path); ok {
				more = yield(gateway)
			}
		}
	}
}

// ParseRoute returns the route of a domain. If the domain has several routes, it returns the first one.
func ParseRoute(domain string) (_ Route, ok bool) {
	gateway, paths := SplitRouteDomain(domain)
	path, _, _ := strings.Cut(paths, ":")
	kind, path, _ := strings.Cut(path, "/")
	r := Route{Gateway: gateway, Kind: RouteKind(kind)}
	r.Namespace, path, _ = strings.Cut(path, "/")
	r.Name, r.Rule, _ = strings.Cut(path, "/")
	return r, IsRouteDomain(domain) && (r.Kind == "") == (paths == "")
}

// Attached reports whether the request comes from a front end that knows routes. Only then can it have the domain of a
// route. An application can describe a route to expressions, but names neither its Gateway nor its kind.
func (r *Request) Attached() bool {
	return r.HTTP != nil && r.HTTP.Route != nil && (r.HTTP.Route.Gateway != "" || r.HTTP.Route.Kind != "")
}

// RouteNamespaces yields the namespaces of the first Gateway and of the routes in the domain of a Route.
func RouteNamespaces(domain string) iter.Seq[string] {
	return func(yield func(string) bool) {
		gateway, paths := SplitRouteDomain(domain)
		namespace, _, _ := strings.Cut(gateway, "/")
		for yield(namespace) && paths != "" && !strings.HasPrefix(paths, "gateway/") { // further Gateways come last
			var path string
			path, paths, _ = strings.Cut(paths, ":")
			_, path, _ = strings.Cut(path, "/")
			namespace, _, _ = strings.Cut(path, "/")
		}
	}
}
