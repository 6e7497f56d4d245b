package request_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestTheDomainOfARoute(t *testing.T) {
	cart := request.Route{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "shop", Name: "cart", Rule: "checkout"}
	pay := request.Route{Gateway: "edge/public", Kind: request.GRPCRoute, Namespace: "bank", Name: "pay.v1"}
	for _, c := range []struct {
		route      *request.Route
		domain     string
		namespaces []string
	}{
		{&request.Route{Gateway: "edge/public"}, "gateway:edge/public", []string{"edge"}},
		{&cart, "gateway:edge/public:httproute/shop/cart/checkout", []string{"edge", "shop"}},
		{request.NewRoute(pay), "gateway:edge/public:grpcroute/bank/pay.v1", []string{"edge", "bank"}},
		{request.NewRoute(cart, pay), "gateway:edge/public:httproute/shop/cart/checkout:grpcroute/bank/pay.v1", []string{"edge", "shop", "bank"}},
	} {
		domain := c.route.Domain()
		if namespaces := slices.Collect(request.RouteNamespaces(domain)); domain != c.domain || !slices.Equal(namespaces, c.namespaces) {
			t.Errorf("the domain is %s with the namespaces %v, want %s with %v", domain, namespaces, c.domain, c.namespaces)
		}
		if parsed, ok := request.ParseRoute(domain); !ok || !parsed.Equal(*c.route) {
			t.Errorf("%s has the route %+v, %v", domain, parsed, ok)
		}
	}
	if kept := request.NewRoute(cart); !kept.Equal(cart) || kept.Equal(pay) {
		t.Errorf("NewRoute returns %+v for %+v", kept, cart)
	}
}
