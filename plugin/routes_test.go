package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/plugin"
)

const attached = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: flood, namespace: edge}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: public}]
  limits:
  - {name: per-route, key: [route.name], algorithm: SlidingWindow, strict: true, rate: {requests: 100, per: 1s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}
  - {group: gateway.networking.k8s.io, kind: GRPCRoute, name: pay}
  limits:
  - {name: per-user, key: ["jwt['sub']"], algorithm: FixedWindow, rate: {requests: 10, per: Month, timeZone: Europe/Berlin, startDay: 15}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: failures, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart, sectionName: login}]
  limits:
  - {name: ban, key: ["request.cookies['s']"], cost: "response.status == 401 ? 1 : 0", rate: {requests: 5, per: 1m}, ban: 10m}
`

func about(target, gateway string) plugin.Question {
	return plugin.Question{Target: target, Gateway: gateway, Request: inspect.Request{Request: requestjson.Request{
		JWT: map[string]any{"sub": "alice"}, Headers: map[string]string{"Cookie": "s=4f2a"},
	}}}
}

func TestExplainARuleInFiles(t *testing.T) {
	shows(t, plugin.Options{}, plugin.Explain{Question: about("httproute/cart/login", ""), Files: files(t, attached)}, `
edge/flood/per-route applies
  target   gateway/public
  key      route.name  "cart"
  cost     1
  rate     100 per 1s
  strict   true
  counted  approximately, because it allows more than 100 at once or 20 a second
  records  yes, because it is strict

shop/cart/per-user applies
  target    httproute/cart
  key       jwt['sub']  "alice"
  cost      1
  rate      10 per Month
  timeZone  Europe/Berlin
  startDay  15
  counted   like a single limiter: it is small, so the key's owner approves each request
  records   yes, because it takes more than a minute to refill

shop/failures/ban applies
  target   httproute/cart/login
  key      request.cookies['s']            "4f2a"
  cost     response.status == 401 ? 1 : 0  known after the response
  rate     5 per 1m
  ban      10m, from the request whose cost uses up the 5 tokens
  charge   Always
  counted  like a single limiter: it is small, so the key's owner approves each request
  records  yes, because it has a ban

3 of 3 limits of rule login of HTTPRoute shop/cart at Gateway edge/public apply.
Traefik reports no identities, claims, bodies or responses, so its Gateways skip shop/cart/per-user, shop/failures/ban.
`)
}

func TestSelectingATargetInFiles(t *testing.T) {
	const skipped = "Traefik reports no identities, claims, bodies or responses, so its Gateways skip shop/cart/per-user.\n"
	path, twoGateways := files(t, attached), files(t, strings.Replace(attached, "kind: GRPCRoute, name: pay", "kind: Gateway, name: own", 1))
	for _, c := range []struct {
		namespace string
		question  plugin.Question
		files     string
		want      string // the end of the output, or a part of the error
	}{
		{"", about("HTTPRoutes.gateway.networking.k8s.io/cart", ""), path, "at Gateway edge/public apply.\n" + skipped + "Rules with further policies: login. To see them, ask for httproute/cart/login.\n"},
		{"", about("grpcroute/pay", "inner"), path, "1 of 1 limits of GRPCRoute shop/pay at Gateway shop/inner apply.\n" + skipped},
		{"", about("gateway/public", ""), path, "1 of 1 limits of Gateway edge/public apply.\n"},
		{"bank", about("httproute/cart", ""), path, "1 of 1 limits of HTTPRoute bank/cart at Gateway edge/public apply.\n"},
		{"", plugin.Question{Policy: "cart"}, path, "To see all policies that apply to a target, ask for httproute/cart.\n"},
		{"", about("httproute/car", ""), path, "no policy targets httproute/car"},
		{"", about("httproute/cart", ""), twoGateways, "the Gateways edge/public, shop/own have policies: select one with --gateway"},
		{"", about("service/cart", ""), path, "write gateway/NAME, httproute/NAME"},
		{"", about("gateway/edge/public", ""), path, "the namespace with -n"},
		{"", about("", "edge/public"), path, "--gateway belongs to a route"},
	} {
		out, err := run(t, plugin.Options{Namespace: c.namespace}, plugin.Explain{Question: c.question, Files: c.files})
		if err == nil && !strings.HasSuffix(out, c.want) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %s%v\nwant %s", c.question.Target, out, err, c.want)
		}
	}
}

func TestARouteSelectsItsGatewayAndPool(t *testing.T) {
	const (
		routePath = "GET /apis/gateway.networking.k8s.io/v1/namespaces/shop/httproutes/cart"
		poolsPath = "GET /apis/sluice.dev/v1alpha1/namespaces/sluice-system/enforcerpools"
		explain   = "POST " + proxies + "a:9090/proxy/v1/explain"
		domain    = "gateway:edge/public:httproute/shop/cart"
	)
	s := serve(t, map[string]string{
		routePath: `{"spec": {"parentRefs": [{"namespace": "edge", "name": "public", "sectionName": "http"}, {"namespace": "edge", "name": "public"},
			{"group": "", "kind": "Service", "name": "mesh"}], "rules": [{"name": "login"}, {}]}}`,
		poolsPath:           `{"items": [{"metadata": {"name": "default"}}, {"metadata": {"name": "edge"}, "spec": {"gateways": [{"namespace": "edge", "name": "public"}]}}]}`,
		poolsPath + "/edge": `{"metadata": {"name": "edge"}, "spec": {"protection": "Open"}}`, "GET " + podsPath: twoPods,
		explain: `{"domain": "` + domain + `", "hidden": 2}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	cart := plugin.Explain{Question: about("httproute/cart", "")}
	const want = `
0 of 0 limits of HTTPRoute shop/cart at Gateway edge/public apply.
Limits of other namespaces are left out (2), and may deny the request. The Role sluice-observer shows them.
`
	shows(t, o, cart, want)
	if !strings.Contains(s.sent[explain], `"`+domain+`"`) {
		t.Errorf("the enforcer was asked %s", s.sent[explain])
	}
	s.answers[poolsPath] = forbids
	s.answers["GET /apis/sluice.dev/v1alpha1/namespaces/shop/ratelimitpolicies"] = `{"items": [{"spec": {"poolRef": {"name": "edge"}, "targetRefs": [{"kind": "HTTPRoute", "name": "cart"}]}}]}`
	shows(t, o, cart, want)

	fails(t, o, plugin.Explain{Question: about("httproute/cart/typo", "")}, "HTTPRoute shop/cart has no rule with the name typo")
	fails(t, o, plugin.Explain{Question: about("httproute/other", "")}, "HTTPRoute shop/other: 404 Not Found")
	s.answers[routePath] = `{"spec": {"parentRefs": [{"name": "a"}, {"name": "b"}]}}`
	fails(t, o, cart, "httproute/cart: it belongs to the Gateways shop/a, shop/b: select one with --gateway")
}

func TestTheRequestsOfARoute(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /v1/state": `{"policies": [{"namespace": "shop", "targets": ["httproute/cart", "gateway/a", "gateway/b"]}]}`,
		"GET /v1/requests": `{"requests": [
			{"time": "2026-01-01T10:00:00Z", "domain": "gateway:shop/a:httproute/shop/cart/login", "knownDomain": true, "outcome": "admitted"},
			{"time": "2026-01-01T10:00:01Z", "domain": "gateway:shop/b", "knownDomain": true, "outcome": "not_limited"}]}`,
	})
	shows(t, plugin.Options{Enforcers: []string{s.URL}}, plugin.Requests{Target: "httproute/cart", Limit: 5}, `
TIME       DOMAIN                      REQUEST   CLIENT   OUTCOME       LIMIT
10:00:00   httproute/shop/cart/login   -         -        admitted      -
10:00:01   gateway/shop/b              -         -        not limited   -
`)
}
