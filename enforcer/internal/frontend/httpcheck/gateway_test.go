package httpcheck_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestForwardAuthForARoute(t *testing.T) {
	const described = ": POST shop.example/login from 203.0.113.9 2"
	for target, want := range map[string]string{
		"httproute/shop/cart?gateway=edge/public&headers=x-forwarded&hops=1": "gateway:edge/public:httproute/shop/cart" + described,
		"grpcroute/shop/pay.v1/refund?gateway=edge%2Fpublic":                 "gateway:edge/public:grpcroute/shop/pay.v1/refund" + described,
		"httproute/shop/cart?gateway=edge/public&also=a/b,c/d":               "gateway:edge/public:httproute/shop/cart:gateway/a/b:gateway/c/d" + described,
		"httproute/shop/cart?gateway=edge/public&also=a/b:c":                 "further Gateways",
		"httproute/shop/cart":                                         "?gateway=NAMESPACE/NAME",
		"httproute/shop/cart?gateway=public":                          "?gateway=NAMESPACE/NAME",
		"httproute/shop/cart?gateway=edge/public:httproute":           "?gateway=NAMESPACE/NAME",
		"HTTPRoute/shop/cart?gateway=edge/public":                     "names no route",
		"httproute/cart?gateway=edge/public":                          "names no route",
		"httproute/shop/cart/a/b?gateway=edge/public":                 "names no route",
		"httproute/shop/" + strings.Repeat("a", 254) + "?gateway=a/b": "names no route",
	} {
		seen, _ := ask(httpcheck.Options{}, "GET", "/v1/route/"+target, proxy, traefik)
		if valid := strings.HasPrefix(want, "gateway:"); valid && seen != want || !valid && (!strings.HasPrefix(seen, "400 ") || !strings.Contains(seen, want)) {
			t.Errorf("%s: %s, want %s", target, seen, want)
		}
	}
}

// routeSpy records what the limits read of a route's request, and refuses the route bank/pay.
type routeSpy struct {
	httpcheck.Authorizer
	route  *request.Route
	cookie string
}

func (s *routeSpy) Decide(req *request.Request, _ *request.Answer) {
	s.cookie = request.Find(req.HTTP.Headers, "cookie")
	s.route = nil
	if req.HTTP.Route != nil {
		s.route = request.NewRoute(*req.HTTP.Route)
	}
}

func (s *routeSpy) AuthorizeDomain(_ *http.Request, domain string) (string, error) {
	if domain == "gateway:edge/public:httproute/bank/pay" {
		return "", errors.New("not yours")
	}
	return "", nil
}

func TestLimitsReadTheRouteOfAnAuthorizedCall(t *testing.T) {
	spy := &routeSpy{}
	handler := httpcheck.New(httpcheck.Options{Decider: spy, Authorizer: spy})
	status := func(target string) int {
		r := httptest.NewRequest(http.MethodGet, target, nil)
		w := httptest.NewRecorder()
		r.Header["Cookie"] = []string{"a=1", "b=2"}
		handler.ServeHTTP(w, r)
		return w.Code
	}
	if code := status("/v1/route/httproute/bank/pay?gateway=edge/public"); code != http.StatusForbidden || spy.route != nil {
		t.Errorf("a refused caller gets %d, and the limits see %+v", code, spy.route)
	}
	want := request.Route{Gateway: "edge/public", Kind: request.HTTPRoute, Namespace: "shop", Name: "cart"}
	if code := status("/v1/route/httproute/shop/cart?gateway=edge/public"); code != http.StatusOK || spy.route == nil || !spy.route.Equal(want) || spy.cookie != "a=1; b=2" {
		t.Errorf("the status is %d, and the limits see %+v with the cookies %q", code, spy.route, spy.cookie)
	}
	status("/v1/auth/shop")
	if spy.route != nil {
		t.Errorf("the next call has the route %+v", spy.route)
	}
}

// Traefik could lose an answer whose length is 0, see writeRoute.
func TestTheAdmissionForARouteIsEmptyWithoutSayingSo(t *testing.T) {
	server := httptest.NewServer(httpcheck.New(httpcheck.Options{Decider: &routeSpy{}}))
	defer server.Close()
	resp, err := server.Client().Get(server.URL + "/v1/route/httproute/shop/cart?gateway=edge/public")
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK || resp.ContentLength == 0 || len(body) > 0 || resp.Close {
		t.Errorf("the answer is %+v, with the body %q", resp, body)
	}
}
