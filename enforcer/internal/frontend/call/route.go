package call

import "github.com/sluice-dev/sluice/enforcer/request"

// Route returns the route of the Gateway API for Envoy's name of it, as policy.Snapshot.RouteAt does. It never returns nil.
// Call it for each request, because the result depends on the document in force. Don't change the result.
func (f *Frontend) Route(gateway, envoyRouteName, host, path string) *request.Route {
	return f.Engine.Snapshot().RouteAt(gateway, envoyRouteName, host, path)
}
