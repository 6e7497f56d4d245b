package observe

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func now() limit.Instant { return limit.InstantOf(time.Now()) }

// watched is an Observer with its whole engine.
type watched struct {
	*Observer
	engine *engine.Engine
}

// observed returns an Observer of an engine with some policies.
func observed(t *testing.T, policies ...policy.Policy) watched {
	t.Helper()
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: now()})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(now(), gossip.View{})
	o, err := New(e.Inspector(), now, prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	w := watched{o, e}
	load(t, w, policy.New("default", policies))
	return w
}

func load(t *testing.T, o watched, d *policy.Document) {
	t.Helper()
	snapshot, err := policy.Compile(d)
	if err != nil {
		t.Fatal(err)
	}
	o.engine.Driver().SetPolicy(now(), snapshot)
}

func frontend(o watched, name string) *call.Frontend {
	return &call.Frontend{Engine: o.engine, Runner: call.NewRunner(now), Record: o.Recorder(name)}
}

// shopPolicy returns a policy whose domain is its name, with one limit.
func shopPolicy(name, key, cost string, targets ...policy.Target) policy.Policy {
	return policy.Policy{Namespace: "shop", Name: name, Domain: name, Targets: targets, Limits: []policy.Limit{
		{Name: "l", Key: []string{key}, Cost: cost, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1000, Per: "1s"}},
	}}
}

func routed(gateway, name, rule string) *request.Request {
	route := request.NewRoute(request.Route{Gateway: gateway, Kind: request.HTTPRoute, Namespace: "shop", Name: name, Rule: rule})
	return &request.Request{Domain: route.Domain(), Cost: 1, HTTP: &request.HTTP{Route: route}}
}

func TestTrafficHasTheTargetsOfRequests(t *testing.T) {
	gateway := policy.Target{Kind: request.Gateway, Name: "own"}
	cart := policy.Target{Kind: request.HTTPRoute, Name: "cart"}
	checkout := policy.Target{Kind: request.HTTPRoute, Name: "cart", Rule: "checkout"}
	o := observed(t, shopPolicy("p", "''", "", gateway, cart, checkout))
	f := frontend(o, "extproc")
	check := func(when string, want ...string) {
		t.Helper()
		var got []string
		for _, seen := range o.Traffic() {
			got = append(got, strings.TrimSpace(fmt.Sprint(seen.Gateway, " ", seen.Namespace, "/", seen.Name, " ", seen.Rule)))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || len(o.Warnings()) > 0 {
			t.Errorf("%s: the traffic is %q with the warnings %q, want %q", when, got, o.Warnings(), want)
		}
	}
	f.Decide(routed("edge/public", "other", ""), &request.Answer{})
	f.Decide(&request.Request{Domain: "p", HTTP: &request.HTTP{Route: &request.Route{Namespace: "shop", Name: "cart"}}}, &request.Answer{})
	check("after requests without a target")

	for range 2 {
		f.Decide(routed("edge/public", "cart", "browse"), &request.Answer{})
		f.Decide(routed("shop/own", "cart", "checkout"), &request.Answer{})
	}
	check("after requests", "edge/public shop/cart", "shop/own shop/cart", "shop/own shop/cart checkout", "shop/own shop/own")

	d := policy.New("default", []policy.Policy{shopPolicy("renamed", "''", "", checkout)})
	d.Gateways = []string{"shop/own"}
	load(t, o, d)
	f.Decide(routed("edge/foreign", "cart", "checkout"), &request.Answer{})
	check("after a change", "shop/own shop/cart checkout")
}

func TestCallersCannotMakeTrafficGrow(t *testing.T) {
	o := observed(t, shopPolicy("p", "''", "", policy.Target{Kind: request.HTTPRoute, Name: "cart"}))
	f := frontend(o, "extproc")
	for i := range 100 {
		f.Decide(routed(fmt.Sprint("edge/g", i), "cart", fmt.Sprint("r", i)), &request.Answer{})
	}
	domain := routed("edge/g0", "cart", "").Domain
	if allocs := testing.AllocsPerRun(100, func() { o.traffic.add(o.engine.Snapshot(), domain) }); allocs > 0 || len(o.Traffic()) != maxGateways {
		t.Errorf("a request allocates %v times, and there are %d entries: want 0 and %d", allocs, len(o.Traffic()), maxGateways)
	}
}

type noClaims struct{}

func (noClaims) Claim(_, _ string) string { return "" }

func TestValuesThatAFrontEndCannotSupply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policies := []policy.Policy{
			shopPolicy("claims", "jwt['sub']", ""), shopPolicy("routes", "route.name", ""), shopPolicy("plain", "request.path", ""),
			shopPolicy("logins", "''", "response.status == 401 ? 1 : 0"), shopPolicy("tokens", "''", "usage.output"), shopPolicy("rules", "route.rule", ""),
			shopPolicy("models", "request.json['model']", ""),
		}
		o := observed(t, policies...)
		check := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, u := range o.Unsupplied() {
				_, remedy, _ := strings.Cut(u.Message, ": ")
				got = append(got, fmt.Sprint(u.Frontend, " ", u.Policy, " ", u.Value, ": ", strings.Join(strings.Fields(remedy)[:2], " ")))
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", when, got, want)
			}
		}
		for _, p := range policies {
			frontend(o, "http").Decide(&request.Request{Domain: p.Domain, Cost: 1, HTTP: &request.HTTP{}}, &request.Answer{})
			complete := &request.Request{Domain: p.Domain, Cost: 1, Body: request.BodyAbsent, HTTP: &request.HTTP{JWT: noClaims{}, Route: &request.Route{}}}
			if x := frontend(o, "extproc").Open(complete, &request.Answer{}); x != nil {
				x.End(nil)
			}
		}
		frontend(o, "envoy").Decide(&request.Request{Domain: "rules", Cost: 1, HTTP: &request.HTTP{Route: &request.Route{Name: "cart"}}}, &request.Answer{})
		check("after checks", "envoy rules route.rule: read request.path", "extproc tokens usage: set spec.usage.format", "http claims jwt: send jwt,",
			"http logins response: reserve, and", "http models request.json: send json,", "http routes route: send route,", "http rules route: send route,", "http tokens usage: reserve, and")

		if _, err := frontend(o, "http").Reserve(&request.Request{Domain: "tokens", Cost: 1}, &request.Answer{}, time.Minute); err != nil {
			t.Fatal(err)
		}
		policies = []policy.Policy{shopPolicy("claims", "request.path", ""), shopPolicy("routes", "route.name", ""), shopPolicy("tokens", "''", "usage.output")}
		policies[2].Usage = policy.OpenAI
		load(t, o, policy.New("default", policies))
		check("after corrections", "http routes route: send route,")

		time.Sleep(suppliedFor.Duration())
		check("without recent calls")
	})
}
