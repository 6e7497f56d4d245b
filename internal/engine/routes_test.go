package engine_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// attachedTo returns a policy with one target.
func attachedTo(kind, namespace, name string, limits ...policy.Limit) policy.Policy {
	return policy.Policy{Namespace: namespace, Name: name, Domain: namespace + "." + name, Limits: limits, Targets: []policy.Target{{Kind: kind, Name: name}}}
}

// through sends a request through the Gateway edge/public to an HTTPRoute of the namespace shop.
func through(route string, req *request.Request) *request.Request {
	req.HTTP.Route = request.NewRoute(request.Route{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "shop", Name: route})
	req.Domain = req.HTTP.Route.Domain()
	return req
}

func TestTheLimitsOfGatewayAndRouteDecideTogether(t *testing.T) {
	cart := attachedTo(request.HTTPRoute, "shop", "cart", total("cart", 3, "1h"))
	cart.Targets = append(cart.Targets, policy.Target{Kind: request.HTTPRoute, Name: "basket"})
	e := newEngine(t, compileAll(t, attachedTo(request.Gateway, "edge", "public", total("all", 10, "1h")), cart))
	byDomain := client("a")
	byDomain.Domain = "shop.cart"
	for _, step := range []struct {
		req         *request.Request
		sent, admit int
	}{
		{byDomain, 1, 1},
		{through("cart", client("a")), 1, 1},
		{through("basket", client("a")), 20, 1}, // all targets and the domain share the counter
		{through("other", client("a")), 20, 8},  // the denied requests took nothing from the Gateway's limit
	} {
		if got := admitted(e, start, step.req, step.sent); got != step.admit {
			t.Errorf("%s: %d of %d requests are admitted, want %d", step.req.Domain, got, step.sent, step.admit)
		}
	}
}

func TestOnlyARouteHasTheDomainOfARoute(t *testing.T) {
	e := newEngine(t, compileAll(t, attachedTo(request.HTTPRoute, "shop", "cart", total("cart", 3, "1h"))))
	var ans request.Answer
	plain, empty := client("a"), client("a")
	plain.Domain = through("cart", client("a")).Domain
	empty.Domain = ""
	plain.HTTP.Route = &request.Route{Namespace: "shop", Name: "cart"} // as an application can send it
	// The second time, the Answer has the last domain.
	for range 2 {
		for _, c := range []struct {
			req     *request.Request
			known   bool
			outcome request.Outcome
		}{
			{through("cart", client("a")), true, request.Admitted},
			{empty, false, request.NotLimited},
			{through("other", client("a")), true, request.NotLimited},
			{plain, false, request.NotLimited},
		} {
			e.Decide(start, c.req, &ans, nil)
			if ans.KnownDomain != c.known || ans.Outcome != c.outcome {
				t.Errorf("domain %q: known is %v and the outcome %v, want %v and %v", c.req.Domain, ans.KnownDomain, ans.Outcome, c.known, c.outcome)
			}
		}
	}
}

func TestEachTargetHasTheBudgetOfACall(t *testing.T) {
	costly := func(kind, namespace, name string) policy.Policy {
		limits := manyLimits(policy.MaxLimits, "request.path", slices.Repeat([]string{"request.query['x'] != 'x'"}, policy.MaxWhen)...)[0].Limits
		return attachedTo(kind, namespace, name, limits...)
	}
	perKey := perClient("per-key", 1, "1h", 0)
	perKey.When = []string{"request.query['x'] != 'x'"}
	for name, policies := range map[string][]policy.Policy{
		"a costly route":   {attachedTo(request.Gateway, "edge", "public", perKey), costly(request.HTTPRoute, "shop", "cart")},
		"a costly Gateway": {costly(request.Gateway, "edge", "public"), attachedTo(request.HTTPRoute, "shop", "cart", perKey)},
	} {
		e := newEngine(t, compileAll(t, policies...))
		for _, key := range []string{"a", "b"} {
			req := through("cart", large(64<<10, 0, 0))
			req.HTTP.Headers = request.Values{"x-api-key": key}
			if got := admitted(e, start, req, 2); got != 1 {
				t.Errorf("%s: client %s gets %d requests, want 1", name, key, got)
			}
		}
		if e.Inspector().Report().Failed == 0 {
			t.Errorf("%s: no expression has exceeded its budget", name)
		}
	}
}

func TestARouteNeedsNoAllocation(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	document := policy.New("default", []policy.Policy{
		attachedTo(request.Gateway, "edge", "public", total("all", 1e9, "1s")), attachedTo(request.HTTPRoute, "shop", "cart", perClient("cart", 1e9, "1s", 0)),
	})
	document.Routes = []policy.Route{{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "shop", Name: "cart", Hostnames: []string{"*.com"}, Rules: []string{"main"}}}
	snapshot, err := policy.Compile(document)
	if err != nil {
		t.Fatal(err)
	}
	e := newEngine(t, snapshot)
	req := client("a")
	ans := &request.Answer{}
	decide := func() {
		for _, name := range []string{"main", "httproute/shop/cart/rule/0/match/0/*"} {
			req.HTTP.Route = e.Snapshot().Route("edge/public", name, req.HTTP.Host)
			req.Domain = req.HTTP.Route.Domain()
			e.Decide(start, req, ans, nil)
		}
	}
	decide()
	if allocs := testing.AllocsPerRun(100, decide); allocs != 0 || len(ans.Applied) != 2 {
		t.Errorf("%v allocations for %d limits, want 0 for 2", allocs, len(ans.Applied))
	}
}

// A snapshot with many Gateways and routes stays within its estimate and its caches, whichever names callers send.
func TestTheMemoryOfRoutesIsBounded(t *testing.T) {
	suite.Only(t, suite.Long)
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	const gateways, routes, caches = 30, 1000, 12 << 20
	var measurer policy.Measurer
	document := policy.New("default", nil)
	estimate := int64(0)
	for n := range gateways + routes {
		p := attachedTo(request.Gateway, "edge", fmt.Sprint("g", n), ordinary(n)...)
		if n >= gateways {
			p = attachedTo(request.HTTPRoute, "shop", fmt.Sprint("r", n-gateways), ordinary(n)...)
			route := policy.Route{Gateway: "edge/g0", Kind: request.HTTPRoute, Namespace: "shop", Name: p.Name, Hostnames: []string{p.Name + ".example"}}
			for i := range policy.MaxTargets - 1 {
				route.Rules = append(route.Rules, fmt.Sprint("rule-", i))
				p.Targets = append(p.Targets, policy.Target{Kind: request.HTTPRoute, Name: p.Name, Rule: route.Rules[i]})
			}
			document.Routes = append(document.Routes, route)
			estimate += route.Memory()
		}
		size, err := measurer.Measure(&p)
		if err != nil {
			t.Fatal(err)
		}
		document.Policies = append(document.Policies, p)
		estimate += size.Memory
	}
	encoded, err := policy.Encode(document)
	if err != nil {
		t.Fatal(err)
	}
	before := memory.Live()
	decoded, err := policy.Decode(encoded)
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := policy.Compile(decoded)
	if err != nil {
		t.Fatal(err)
	}
	compiled := memory.Live()
	for n := range gateways * routes {
		snapshot.Domain(snapshot.Route(fmt.Sprint("edge/g", n/routes), fmt.Sprintf("httproute/shop/r%d/rule/0/match/0/*", n%routes), "").Domain())
	}
	cached := memory.Live() - compiled
	runtime.KeepAlive([]any{snapshot, document, encoded, &measurer})
	t.Logf("the snapshot takes %d bytes with an estimate of %d, and its caches %d", compiled-before, estimate, cached)
	if compiled-before > estimate || cached > caches {
		t.Errorf("want at most the estimate, and %d bytes of caches", caches)
	}
}
