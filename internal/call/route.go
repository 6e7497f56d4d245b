package call

import "github.com/sluice-dev/sluice/internal/request"

// Route maps an Envoy route name to its Gateway API route, see policy.Snapshot.RouteAt. The result is never nil, and must not
// be modified. Call Route for each request, because the result changes with the policies.
func (f *Frontend) Route(gateway, envoyRouteName, host, path string) *request.Route {
	return f.Engine.Snapshot().RouteAt(gateway, envoyRouteName, host, path)
}
