package hook

import (
	"cmp"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Middleware returns the hook of a route of Traefik. Kind is HTTPRoute or GRPCRoute, and gateway is
// NAMESPACE/NAME. The route owns the Middleware, because Traefik answers 404 for a route that refers to a missing one.
//
// It calls the pool in plain text: Traefik reads a CA only from a Secret beside the Middleware. It has no
// OnFailure either: if no enforcer answers, clients get 500.
func Middleware(kind string, route metav1.Object, gateway string, pool Pool) *unstructured.Unstructured {
	// Traefik replaces a client's X-Forwarded-For with the client's address, so there is one hop.
	address := fmt.Sprintf("http://%s:%d/v1/route/%s/%s/%s?gateway=%s&headers=x-forwarded&hops=1",
		pool.Service, cmp.Or(pool.HTTPPort, defaultHTTPPort), strings.ToLower(kind), route.GetNamespace(), route.GetName(), gateway)
	return object(MiddlewareKind, MiddlewareName(kind, route.GetName()), kind, route, fields{"forwardAuth": fields{"address": address}})
}

// MiddlewareName returns the name by which a route refers to its Middleware: sluice-NAME for an HTTPRoute, and
// sluicegrpc-NAME for a GRPCRoute.
//
// Traefik replaces dots and repeated dashes in the name of a Middleware, but not in a reference to it. So such a
// name is replaced here, and gets a hash that keeps it unique.
func MiddlewareName(kind, route string) string {
	name := "sluice-" + route
	if kind == "GRPCRoute" {
		name = "sluicegrpc-" + route
	}
	normal := strings.Join(strings.FieldsFunc(name, func(r rune) bool { return r == '.' || r == '-' }), "-")
	if normal != name {
		return withHash(normal, name)
	}
	return shortened(name)
}
