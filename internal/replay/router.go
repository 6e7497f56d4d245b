package replay

import (
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/request"
)

// maxRoutes bounds the cache of routes.
const maxRoutes = 10_000

// Router turns the entries of a log into the requests that an enforcer would get. Their domains then select the policies.
type Router struct {
	// Domain is that of all requests. If it is empty, each request has the domain of its logged route at Gateway, which
	// is NAMESPACE/NAME or empty.
	Domain, Gateway string

	routes  map[*request.Route]*request.Route // by the logged route, which may be nil
	http    request.HTTP
	request request.Request
}

// Request returns the request of an entry. It is valid until the next call, and at most as long as the entry.
func (r *Router) Request(e *accesslog.Entry) *request.Request {
	r.http = e.HTTP
	r.request.Domain = r.Domain
	r.request.HTTP = &r.http
	r.request.Cost = 1
	if r.Domain == "" {
		r.http.Route = r.atGateway(e.HTTP.Route)
		r.request.Domain = r.http.Route.Domain()
	}
	return &r.request
}

func (r *Router) atGateway(logged *request.Route) *request.Route {
	if known := r.routes[logged]; known != nil {
		return known
	}
	if r.routes == nil || len(r.routes) == maxRoutes {
		r.routes = map[*request.Route]*request.Route{}
	}
	route := request.Route{Gateway: r.Gateway}
	if logged != nil {
		route.Kind = logged.Kind
		route.Namespace = logged.Namespace
		route.Name = logged.Name
	}
	r.routes[logged] = request.NewRoute(route)
	return r.routes[logged]
}
