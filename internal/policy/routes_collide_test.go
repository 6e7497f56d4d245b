package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// named returns a route whose only rule has the name api. A path that ends with ? also needs a header.
func named(name, hosts, path string, created int64) policy.Route {
	namespace, name, _ := strings.Cut(name, "/")
	path, conditional := strings.CutSuffix(path, "?")
	return policy.Route{
		Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: namespace, Name: name, Hostnames: strings.Fields(hosts), Rules: []string{"api"},
		Matches: []policy.Match{{Path: path, Conditional: conditional}}, Created: created,
	}
}

func TestPathsTellRulesWithOneNameApart(t *testing.T) {
	routes := []policy.Route{
		named("blog/all", "", "/", 1), named("blog/canary", "shop.example", "/pay?", 1), named("blog/late", "shop.example", "/cart", 3),
		named("shop/cart", "shop.example", "/cart", 2), named("shop/beta", "shop.example", "/search?", 2),
		named("shop/pay", "shop.example", "/pay", 2), named("shop/search", "shop.example", "/search", 2),
	}
	for i := range 2 * policy.MaxColliding {
		routes = append(routes, named(fmt.Sprint("chart/r", i), "shop.example", fmt.Sprint("/r/", i), 1))
	}
	s := compileWith(t, routes, attached("blog/all", "HTTPRoute/all"))
	for path, want := range map[string]string{
		"/cart": ":httproute/shop/cart/api", "/cart/1": ":httproute/shop/cart/api", "/carton": ":httproute/blog/all/api",
		"/r/15": ":httproute/chart/r15/api", "/search": ":httproute/shop/beta/api:httproute/shop/search/api", "/pay": "",
	} {
		if got := s.RouteAt("edge/public", "api", "shop.example", path).Domain(); got != "gateway:edge/public"+want {
			t.Errorf("%s has the domain %s, want gateway:edge/public%s", path, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { s.RouteAt("edge/public", "api", "shop.example", "/r/15") }); n > 0 {
		t.Errorf("a request allocates %v times", n)
	}
	var got []string
	for _, c := range policy.Collisions(routes) {
		got = append(got, fmt.Sprint(c.Route.Name, " ", c.Other.Name, " ", c.Excluded))
	}
	if want := []string{"canary pay true", "beta search false", "pay canary true", "search beta false"}; !slices.Equal(got, want) {
		t.Errorf("the collisions are %q, want %q", got, want)
	}
}

func TestRoutesBeyondMaxCollidingAreExcluded(t *testing.T) {
	var routes []policy.Route
	for i := range policy.MaxColliding + 1 {
		routes = append(routes, named(fmt.Sprint("shop/r", i), "", "/?", 1))
	}
	for i, c := range policy.Collisions(routes) {
		if c.Excluded != (i == policy.MaxColliding) {
			t.Errorf("route %d has %+v", i, c)
		}
	}
}
