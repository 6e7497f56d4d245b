package extproc

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// cartMetadata is the metadata of a route of Envoy Gateway, as Envoy prints it.
const cartMetadata = `filter_metadata { key: "envoy-gateway" value { fields { key: "resources" value { list_value { values { struct_value { ` +
	`fields { key: "kind" value { string_value: "HTTPRoute" } } fields { key: "name" value { string_value: "cart" } } ` +
	`fields { key: "namespace" value { string_value: "shop" } } fields { key: "sectionName" value { string_value: "checkout" } } } } } } } } }`

// checkRoute checks that the domain of a route, which may be nil, names nothing else.
func checkRoute(t *testing.T, r *request.Route) {
	t.Helper()
	if r != nil && (strings.Count(r.Domain(), ":") != 2 || strings.Count(r.Path(), "/") != 2+min(1, len(r.Rule))) {
		t.Errorf("%+v has the domain %s", r, r.Domain())
	}
}

func TestTheRouteOfARequest(t *testing.T) {
	const gateway, byName, name = "gateway:edge/public", ":grpcroute/blog/posts", "grpcroute/blog/posts/rule/0/match/0/*"
	run(t, "", []policy.Limit{daily(1, "")}, func(s *stage) {
		for what, c := range map[string]struct{ metadata, name, want string }{
			"metadata":           {cartMetadata, name, gateway + ":httproute/shop/cart/checkout"},
			"a debug string":     {"goo.gle/debugstr   " + cartMetadata, name, gateway + ":httproute/shop/cart/checkout"},
			"no metadata":        {"", name, gateway + byName},
			"malformed metadata": {cartMetadata[:99], name, gateway + byName},
			"another kind":       {strings.Replace(cartMetadata, "HTTPRoute", "Gateway", 1), name, gateway + byName},
			"an invalid name":    {strings.Replace(cartMetadata, `"cart"`, `"cart:httproute/bank/ledger"`, 1), name, gateway + byName},
			"no route":           {"NULL", "", gateway},
		} {
			one := s.open(gatewayKey, "edge/public")
			one.send(withAttributes(post("/"), map[string]any{"xds.route_metadata": c.metadata, "xds.route_name": c.name}))
			if one.expectEnd(); s.domain != c.want || s.decided.Route.Domain() != c.want {
				s.Errorf("%s: the domain is %s, want %s", what, s.domain, c.want)
			}
		}
	})
}

func TestTheCacheOfRoutesIsBounded(t *testing.T) {
	var c routeCache
	if first := c.find("edge/public", cartMetadata); first != c.find("edge/public", cartMetadata) || first == c.find("edge/other", cartMetadata) {
		t.Error("the cache does not keep one route for each Gateway")
	}
	large := strings.Repeat("!", maxCachedBytes/4)
	for i := range 10 {
		c.find("edge/"+strconv.Itoa(i), large)
		if len(c.routes) > 5 || c.bytes > maxCachedBytes {
			t.Fatalf("the cache has %d routes and %d bytes", len(c.routes), c.bytes)
		}
	}
}
