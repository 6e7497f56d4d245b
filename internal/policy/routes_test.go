package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// attached returns a policy NAMESPACE/NAME with one limit. Targets are KIND/NAME or KIND/NAME/RULE.
func attached(name string, targets ...string) policy.Policy {
	p := plain()
	p.Namespace, p.Name, _ = strings.Cut(name, "/")
	p.Domain = p.Namespace + "." + p.Name
	for _, t := range targets {
		parts := append(strings.Split(t, "/"), "")
		p.Targets = append(p.Targets, policy.Target{Kind: parts[0], Name: parts[1], Rule: parts[2]})
	}
	return p
}

func compileWith(t testing.TB, routes []policy.Route, policies ...policy.Policy) *policy.Snapshot {
	t.Helper()
	d := policy.New("default", policies)
	d.Routes = routes
	s, err := policy.Compile(d)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func policiesOf(d *policy.Domain) string {
	var all []string
	for _, l := range d.Limits {
		all = append(all, l.Quota.Policy)
	}
	return strings.Join(all, " ")
}

func TestARouteGetsThePoliciesOfAllItsTargets(t *testing.T) {
	s := compileWith(t, nil,
		attached("edge/all", "Gateway/public"),
		attached("edge/both", "Gateway/public", "HTTPRoute/status", "HTTPRoute/status/ping", "Gateway/public"),
		attached("edge/status", "HTTPRoute/status"),
		attached("shop/cart", "HTTPRoute/cart"),
		attached("shop/checkout", "HTTPRoute/cart/checkout", "GRPCRoute/pay"),
		attached("shop/foreign", "Gateway/public"),
	)
	for domain, want := range map[string]string{
		"gateway:edge/public":                                       "all both",
		"gateway:edge/public:httproute/shop/other":                  "all both",
		"gateway:edge/public:httproute/bank/cart":                   "all both",
		"gateway:edge/public:grpcroute/shop/cart":                   "all both",
		"gateway:edge/public:httproute/shop/cart":                   "all both cart",
		"gateway:edge/public:httproute/shop/cart/browse":            "all both cart",
		"gateway:edge/public:httproute/shop/cart/checkout":          "all both cart checkout",
		"gateway:edge/public:httproute/edge/status/ping":            "all both status",
		"gateway:edge/inner:httproute/edge/status/ping":             "both status",
		"gateway:edge/inner:grpcroute/shop/pay/any":                 "checkout",
		"gateway:edge/inner:httproute/shop/cart:grpcroute/shop/pay": "cart checkout",
		"gateway:edge/inner":                                        "",
		"shop.checkout":                                             "checkout",
	} {
		if got := policiesOf(s.Domain(domain)); got != want {
			t.Errorf("%s has the policies %q, want %q", domain, got, want)
		}
	}
	for _, name := range []string{"edge/public", "httproute/shop/cart", ""} {
		if s.Domain(name) != nil {
			t.Errorf("%q is a domain", name)
		}
	}
}

func TestAJoinedDomainDescribesAllItsLimits(t *testing.T) {
	gateway, route := attached("edge/all", "Gateway/public"), attached("shop/cart", "HTTPRoute/cart")
	gateway.Limits[0].Key = []string{"request.headers['a']"}
	gateway.Limits[0].Refunds = policy.RefundsDeny
	route.Limits = []policy.Limit{
		{Name: "slots", Key: []string{"request.headers['b']"}, InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}},
		{
			Name: "trial", Key: []string{"request.headers['c']"}, Cost: "response.status", Mode: policy.Shadow,
			Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"},
		},
	}
	gateway.Domain = "both"
	route.Domain = "both"
	s := compileWith(t, nil, gateway, route)
	describe := func(d *policy.Domain) []any {
		return []any{d.HasSlots(), d.RefusesRefunds(), d.Lookups(), d.EnforcedLookups(), d.HeaderReader("a") != nil, d.HeaderReader("b") != nil, d.HeaderReader("c") != nil}
	}
	if diff := cmp.Diff(describe(s.Domain("both")), describe(s.Domain("gateway:edge/public:httproute/shop/cart"))); diff != "" {
		t.Errorf("-one domain +joined:\n%s", diff)
	}
}

func TestAJoinedDomainFindsOtherSpellingsOfAllItsHeaders(t *testing.T) {
	gateway, route := attached("edge/all", "Gateway/public"), attached("shop/cart", "HTTPRoute/cart")
	gateway.Limits[0].Key = []string{"request.headers['x-api-key']"}
	route.Limits[0].Key = []string{"request.headers['x-user']"}
	d := compileWith(t, nil, gateway, route).Domain("gateway:edge/public:httproute/shop/cart")
	for _, c := range []struct {
		sent request.Values
		want []string
	}{
		{request.Values{"x-api-key": "a", "x_api_key": "b"}, []string{"x-api-key"}},
		{request.Values{"x_user": "b"}, []string{"x-user"}},
		{request.Values{"x-api-key": "a", "x_api_key": "a", "x-user": "b", "x_other": "c"}, nil},
	} {
		if diff := cmp.Diff(c.want, d.RespelledHeaders(c.sent, nil)); diff != "" {
			t.Errorf("%v: -want +got:\n%s", c.sent, diff)
		}
	}
}

func TestInvalidTargets(t *testing.T) {
	for field, target := range map[string]policy.Target{
		"spec.targetRefs[0].kind":        {Kind: "TCPRoute", Name: "db"},
		"spec.targetRefs[0].name":        {Kind: request.Gateway, Name: "edge/public"},
		"spec.targetRefs[0].sectionName": {Kind: request.Gateway, Name: "public", Rule: "https"},
	} {
		p := plain()
		p.Targets = []policy.Target{target}
		if faults := policy.Errors(policy.CompilePolicy(&p)); len(faults) != 1 || faults[0].Field != field {
			t.Errorf("%+v has the errors %v, want one in %s", target, faults, field)
		}
	}
}

// istioRoutes are routes of the Gateway edge/public.
func istioRoutes() []policy.Route {
	route := func(kind, name, hosts string, rules ...string) policy.Route {
		namespace, name, _ := strings.Cut(name, "/")
		return policy.Route{Gateway: "edge/public", Kind: kind, Namespace: namespace, Name: name, Hostnames: strings.Fields(hosts), Rules: rules}
	}
	return []policy.Route{
		route(request.HTTPRoute, "bank/site", "*.bank.example", "main", "login"),
		route(request.GRPCRoute, "bank/v1.pay", "", ""),
		route(request.HTTPRoute, "bank/www", "www.bank.example", "login"),
		route(request.HTTPRoute, "shop/cart", "shop.example cart.example", "", "checkout", "main"),
	}
}

func TestEnvoysNamesOfRoutes(t *testing.T) {
	s := compileWith(t, istioRoutes(), attached("shop/cart", "HTTPRoute/cart"))
	for _, c := range []struct{ name, host, want string }{
		{"httproute/team/app/rule/0/match/0/app_example", "app.example", ":httproute/team/app"},
		{"grpcroute/team/app/rule/2/match/-1/*", "", ":grpcroute/team/app"},
		{"httproute/shop/cart/rule/1/match/0/cors-preflight/*", "", ":httproute/shop/cart/checkout"},
		{"httproute/shop/cart/rule/9/match/0/*", "", ":httproute/shop/cart"},
		{"tcproute/team/app/rule/0", "", ""},
		{"shop.cart.0", "cart.example", ":httproute/shop/cart"},
		{"bank.v1.pay.0", "any.example", ":grpcroute/bank/v1.pay"},
		{"shop.cart.3", "new.example", ":httproute/shop/cart"},
		{"shop.cart.1", "shop.example", ":httproute/shop/cart/checkout"},
		{"shop.other.0", "shop.example", ""},
		{"checkout", "shop.example", ":httproute/shop/cart/checkout"},
		{"checkout", "other.example", ""},
		{"main", "shop.example", ":httproute/shop/cart/main"},
		{"main", "a.b.bank.example", ":httproute/bank/site/main"},
		{"main", "bank.example", ""},
		{"login", "api.bank.example", ":httproute/bank/site/login"},
		{"login", "www.bank.example", ":httproute/bank/www/login:httproute/bank/site/login"},
		{"", "shop.example", ""},
	} {
		if got := s.Route("edge/public", c.name, c.host).Domain(); got != "gateway:edge/public"+c.want {
			t.Errorf("%q for host %q has the domain %s, want gateway:edge/public%s", c.name, c.host, got, c.want)
		}
	}
	if got := s.Route("edge/inner", "checkout", "shop.example"); !got.Equal(request.Route{Gateway: "edge/inner"}) {
		t.Errorf("another Gateway has the route %+v", got)
	}
	if got := (*policy.Snapshot)(nil).Route("edge/public", "httproute/team/app/rule/0/match/0/*", ""); got.Name != "app" {
		t.Errorf("without a snapshot, the route is %+v", got)
	}
}

func TestCollisions(t *testing.T) {
	var got []string
	for _, c := range policy.Collisions(istioRoutes()) {
		got = append(got, fmt.Sprint(c.Route.Name, " ", c.Rule, " ", c.Other.Name))
	}
	if want := []string{"site login www", "www login site"}; !slices.Equal(got, want) {
		t.Errorf("the collisions are %q, want %q", got, want)
	}
}

func TestTheMostSpecificOfManyCollidingRoutesApply(t *testing.T) {
	routes := istioRoutes()
	policies := []policy.Policy{attached("shop/cart", "HTTPRoute/cart"), attached("edge/all", "Gateway/public")}
	for i := range 3 * policy.MaxColliding {
		name := fmt.Sprint("r", i)
		routes = append(routes, policy.Route{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "a", Name: name, Rules: []string{"main"}})
		policies = append(policies, attached("a/"+name, "HTTPRoute/"+name, "HTTPRoute/"+name+"/main"))
	}
	s := compileWith(t, routes, policies...)
	if got, want := policiesOf(s.Domain(s.Route("edge/public", "main", "shop.example").Domain())), "all cart r0 r1 r2 r3 r4 r5 r6"; got != want {
		t.Errorf("the policies are %q, want %q", got, want)
	}
	if got, want := len(policy.Collisions(routes)), 3*policy.MaxColliding+4; got != want {
		t.Errorf("%d rules have a collision, want %d", got, want)
	}
}

func TestRoutesArePartOfTheDocument(t *testing.T) {
	d := policy.New("default", []policy.Policy{attached("shop/cart", "HTTPRoute/cart")})
	without := d.Digests()
	d.Routes = istioRoutes()
	if with := d.Digests(); with.Document == without.Document || !slices.Equal(with.Policies, without.Policies) {
		t.Errorf("the digests are %v with routes, and %v without: only that of the document should differ", with, without)
	}
	encoded, err := policy.Encode(d)
	if err != nil {
		t.Fatal(err)
	}
	got, err := policy.Decode(encoded)
	if err != nil || got.Digest() != d.Digest() || len(got.Routes) != len(d.Routes) {
		t.Errorf("Decode returns %+v, %v", got, err)
	}
}

func FuzzRoute(f *testing.F) {
	s := compileWith(f, istioRoutes(), attached("edge/all", "Gateway/public"), attached("shop/cart", "HTTPRoute/cart"))
	f.Add("httproute/shop/cart/rule/-1/match/0/*", "shop.example")
	f.Add("shop.cart.", "..")
	f.Add("login", "www.bank.example")
	f.Fuzz(func(t *testing.T, name, host string) {
		s.Domain(request.RoutePrefix + name)
		route := s.Route("edge/public", name, host)
		if got := policiesOf(s.Domain(route.Domain())); !strings.HasPrefix(got, "all") {
			t.Errorf("%+v has the policies %q, without that of its Gateway", route, got)
		}
	})
}
