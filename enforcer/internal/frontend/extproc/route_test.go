package extproc

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	cartName      = "httproute/shop/cart/rule/0/match/0/*"
	ruleAttribute = "xds.route_metadata.filter_metadata['envoy-gateway'].resources[0].sectionName"
)

func TestTheRouteOfARequest(t *testing.T) {
	const gateway, cart = "gateway:edge/public", ":httproute/shop/cart"
	run(t, "", []policy.Limit{daily(1, "")}, func(s *stage) {
		for what, c := range map[string]struct{ name, rule, want string }{
			"a named rule":    {cartName, "checkout", gateway + cart + "/checkout"},
			"another rule":    {cartName, "items", gateway + cart + "/items"},
			"an unnamed rule": {cartName, "", gateway + cart},
			"an invalid rule": {cartName, "a:httproute/bank/ledger", gateway + cart},
			"a long rule":     {cartName, strings.Repeat("a", maxName+1), gateway + cart},
			"no route":        {"", "checkout", gateway},
		} {
			one := s.open(gatewayKey, "edge/public")
			one.send(withAttributes(post("/"), map[string]any{"xds.route_name": c.name, ruleAttribute: c.rule}))
			one.expectEnd()
			if s.domain != c.want || s.decided.Route.Domain() != c.want {
				s.Errorf("%s: the domain is %s, want %s", what, s.domain, c.want)
			}
		}
	})
}

func TestTheCacheOfRulesIsBounded(t *testing.T) {
	var c ruleCache
	cart := request.NewRoute(request.Route{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "shop", Name: "cart"})
	if n := testing.AllocsPerRun(10, func() { c.of(cart, "checkout").Domain() }); n > 0 {
		t.Errorf("a known rule takes %v allocations", n)
	}
	for i := range maxRules + 1 {
		c.of(cart, strconv.Itoa(i))
	}
	if len(c.routes) > maxRules {
		t.Errorf("the cache has %d routes", len(c.routes))
	}
}
