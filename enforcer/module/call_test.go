package main

import (
	"net/http"
	"runtime/cgo"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// asked returns the call for a request of the user ann.
func asked(s *settings, route *routeSettings, path string) *call {
	c := &call{}
	c.reset()
	for name, value := range map[string]string{":method": "GET", ":authority": "shop.example", ":path": path, "x-user": "ann"} {
		c.addHeader(name, value)
	}
	c.describe(s, route, "192.0.2.7")
	return c
}

func TestDescribe(t *testing.T) {
	s := &settings{routeSettings: routeSettings{Domain: "shop"}}
	c := asked(s, nil, "/a%2Fb/../cart?x=1")
	r := c.Request
	if r.Domain != "shop" || r.Cost != 1 || r.HTTP.Method != "GET" || r.HTTP.Headers.Get("host") != "shop.example" || c.ReserveFor != 0 {
		t.Errorf("the request is %+v with %+v", r, r.HTTP)
	}
	if !c.KeptAlive {
		t.Error("the slots of a killed Envoy would stay in use for the timeout of their limit")
	}
	if r.HTTP.Query.Get("x") != "1" {
		t.Errorf("the parameter x is %q", r.HTTP.Query.Get("x"))
	}
	for name := range c.headers.All() {
		if strings.HasPrefix(name, ":") {
			t.Errorf("limits see the field %s", name)
		}
	}

	c = asked(s, &routeSettings{Domain: "models", Cost: &cost{Estimate: 10, timeout: defaultTimeout}}, "/chat")
	if r := c.Request; r.Domain != "models" || r.Cost != 10 || r.UnknownCost || c.ReserveFor != defaultTimeout {
		t.Errorf("with settings of the route, the request is %+v, reserved for %v", r, c.ReserveFor)
	}
	route, err := parseRoute([]byte(`{"cost": {"responseHeader": "x-tokens", "keepEstimate": true}}`))
	if err != nil || c.Request.KeepEstimate || !asked(s, route, "/chat").Request.KeepEstimate {
		t.Errorf("only cost.keepEstimate should keep the estimate: %v", err)
	}
	c = asked(s, &routeSettings{Cost: &cost{}}, "/chat")
	if !c.Request.UnknownCost || c.Request.Domain != "shop" {
		t.Errorf("without an estimate, the request is %+v", c.Request)
	}
}

func TestDecisions(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		if err := p.add(s); err != nil {
			t.Fatal(err)
		}
		defer p.remove()
		e := p.current.Load()
		var fields []quotafields.Field
		var body []byte
		for i, want := range []decision{admitted, admitted, denied} {
			c := asked(s, nil, "/cart")
			d := c.decide(e, nil)
			if d != want {
				t.Fatalf("decision %d is %d, want %d", i+1, d, want)
			}
			fields, body = c.answer(d)
			if len(fields) == 0 || (len(body) > 0) != (d == denied) {
				t.Errorf("decision %d has the fields %v and the body %s", i+1, fields, body)
			}
		}
		got := http.Header{}
		for _, f := range fields {
			got.Add(f.Name, f.Value)
		}
		if got.Get("Retry-After") == "" || got.Get("RateLimit") == "" || got.Get("Content-Type") != "application/problem+json" {
			t.Errorf("a denial has the fields %v", got)
		}
	})
}

// A request that reserves 60 of 100 tokens leaves room for a second one only if it costs less.
func TestTheResponseHasTheCost(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		if err := p.add(s); err != nil {
			t.Fatal(err)
		}
		defer p.remove()
		e := p.current.Load()
		s.Cost = &cost{ResponseHeader: "x-cost", Estimate: 60, timeout: defaultTimeout}
		first := asked(s, nil, "/chat")
		if d := first.decide(e, nil); d != admitted {
			t.Fatalf("the first request gets %d", d)
		}
		if d := asked(s, nil, "/chat").decide(e, nil); d != denied {
			t.Errorf("while the first one runs, the second gets %d", d)
		}
		first.hold(e).end(withHeader("10"))
		if d := asked(s, nil, "/chat").decide(e, nil); d != admitted {
			t.Errorf("after the first one has cost 10, the second gets %d", d)
		}
	})
}

func TestACallFollowsTheSettingsOfEachRequest(t *testing.T) {
	shop := &routeSettings{Domain: "shop"}
	models := &routeSettings{Domain: "models"}
	handles := map[*routeSettings]cgo.Handle{shop: cgo.NewHandle(shop), models: cgo.NewHandle(models)}
	defer handles[shop].Delete()
	defer handles[models].Delete()
	var c call
	for i, want := range []*routeSettings{nil, shop, shop, nil, models, shop} {
		if got := c.route.of(handles[want]); got != want {
			t.Errorf("request %d has the settings %v, want %v", i+1, got, want)
		}
	}
}

func TestALimitThatCannotBeChecked(t *testing.T) {
	c := &call{}
	c.Answer = request.Answer{Outcome: request.Denied, Verdict: request.Verdict{Denied: true, Unavailable: true}}
	if _, body := c.answer(denied); !strings.HasPrefix(string(body), strings.TrimSuffix(failureBody, "}\n")) {
		t.Errorf("the body is %s, want one like that of onFailure: Deny, %s", body, failureBody)
	}
}

func TestRepeatedHeaders(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		e := started(t, p, s)
		for _, padding := range []int{0, 200} {
			for name, want := range map[string]int{"x-user": http.StatusBadRequest, "x-other": http.StatusOK} {
				c := asked(s, nil, "/chat")
				for i := range padding {
					c.addHeader("x-"+strconv.Itoa(i), "")
				}
				c.addHeader(name, "one")
				c.addHeader(name, "two")
				got := http.StatusOK
				if c.decide(e, nil) == denied {
					got = quotafields.Status(&c.Answer)
				}
				if got != want {
					t.Errorf("a repeated %s after %d fields gets %d, want %d", name, padding, got, want)
				}
			}
		}
		c := asked(s, nil, "/")
		c.addHeader("cookie", "a=1")
		c.addHeader("cookie", "b=2")
		if n := testing.AllocsPerRun(100, func() { c.headers.Conflicts() }); n > 0 {
			t.Errorf("an ordinary request needs %v allocations", n)
		}
	})
}

func TestARequestThatWaitsIsNotAdmittedWhenTheEnforcerStops(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		if err := p.add(s); err != nil {
			t.Fatal(err)
		}
		e := p.current.Load()
		first := asked(s, nil, "/queue")
		second := asked(s, nil, "/queue")
		if a, b := first.decide(e, &first.waiter), second.decide(e, &second.waiter); a != admitted || b != waits {
			t.Errorf("the decisions are %d and %d", a, b)
		}
		woken := make(chan struct{})
		wake := sync.OnceFunc(func() { close(woken) })
		second.waiter.pause(time.Hour, func(bool) { wake() })
		defer second.waiter.end(func() {})
		p.remove()
		<-woken
		d := second.decide(e, &second.waiter)
		if _, body := second.answer(d); d != denied || second.Status() != http.StatusServiceUnavailable || string(body) != failureBody {
			t.Errorf("the decision is %d, with the status %d and the body %s", d, second.Status(), body)
		}
	})
}
