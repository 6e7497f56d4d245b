package attach

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const (
	rewrite   = "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath}}}"
	removeKey = "{type: RequestHeaderModifier, requestHeaderModifier: {remove: [X-Key]}}"
)

// filtered adds a route of the Gateway traefik. A filter is YAML, or the name of a Middleware.
func (w *world) filtered(name string, filters ...string) {
	for i, f := range filters {
		if f[0] != '{' {
			filters[i] = "{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: " + f + "}}"
		}
	}
	w.rawRoute(name, fmt.Sprintf(`spec: {parentRefs: [{name: traefik}], rules: [{backendRefs: [{name: app}], filters: [%s]}]},
		status: {parents: [{parentRef: {name: traefik}, conditions: [{type: Accepted, status: "True"}]}]}`, strings.Join(filters, ", ")))
}

func (w *world) middleware(name, spec string) {
	w.Hooks["Middleware"] = with(w, w.Hooks["Middleware"], HookOf, fmt.Sprintf(`{kind: Middleware, metadata: {namespace: shop, name: %s}, spec: {%s}}`, name, spec))
}

func TestFiltersBeforeTheHook(t *testing.T) {
	const route, gateway, path, key = "HTTPRoute/cart", "Gateway/traefik", "request.path", "request.headers['x-key']"
	for i, c := range []struct {
		target, reads string
		filters       []string
		want          string
	}{
		{route, path, []string{"sluice-cart", rewrite}, "fine"},
		{route, path, []string{rewrite, "sluice-cart"}, "not programmed, FilterOrder: .* the filter URLRewrite changes request.path .*"},
		{route, key, []string{rewrite, "sluice-cart"}, "fine"},
		{route, path, []string{"outer"}, "not programmed, FilterOrder: .* Middleware strip changes request.path .*"},
		{route, key, []string{"outer"}, "fine"},
		{route, key, []string{"outer", "sluice-cart"}, "not programmed, FilterOrder: .* a second time.*"},
		{route, key, []string{"loop"}, "not programmed, FilterMissing(?s).*"},
		{route, key, []string{removeKey, "sluice-cart"}, "fine"},
		{gateway, key, []string{removeKey, "sluice-cart"}, `not programmed, FilterOrder: .* changes request.headers\['x-key'\] .*`},
		{gateway, "request.cookies['id']", []string{"no-cookies", "sluice-cart"}, "not programmed, FilterOrder: .*"},
		{gateway, key, []string{"login", "sluice-cart"}, "in spec.rules.*Middleware login sets .* check that it is your authentication"},
		{gateway, path, []string{"login", "sluice-cart"}, "fine"},
		{gateway, path, []string{"external", "sluice-cart"}, "in spec.rules.*Middleware auth@file may change .*"},
	} {
		w := newWorld(t)
		w.middleware("strip", "stripPrefix: {}")
		w.middleware("outer", "chain: {middlewares: [{name: strip}, {name: inner}]}")
		w.middleware("inner", "chain: {middlewares: [{name: shop-sluice-cart@kubernetescrd}]}")
		w.middleware("loop", "chain: {middlewares: [{name: loop}, {name: loop}]}")
		w.middleware("no-cookies", `headers: {customRequestHeaders: {Cookie: ""}}`)
		w.middleware("login", "forwardAuth: {authResponseHeaders: [X-Key]}")
		w.middleware("external", "chain: {middlewares: [{name: auth@file}]}")
		w.filtered("cart", c.filters...)
		w.policy(c.target).Spec.Limits[0].Key = []v1alpha1.Expression{v1alpha1.Expression(c.reads)}
		if got := w.ancestors(); !regexp.MustCompile("^traefik: " + c.want + "$").MatchString(got) {
			t.Errorf("row %d: got %s, want %s", i, got, c.want)
		}
	}
}

func TestARenamedRouteKeepsItsMiddleware(t *testing.T) {
	w := newWorld(t)
	w.filtered("old", "sluice-old")
	w.plan()
	w.filtered("new", "sluice-old")
	delete(w.Routes[KindHTTPRoute].Items, types.NamespacedName{Namespace: "shop", Name: "old"})
	w.policy("HTTPRoute/new")
	got := w.ancestors()
	h := w.hook("Middleware", "sluice-old")
	if got != "traefik: fine" || h == nil || !strings.Contains(h.Spec, "/shop/new?") {
		t.Errorf("the policy has %s, and the Middleware is %+v", got, h)
	}
}

func TestThePartsOfAMiddlewareOutlastIt(t *testing.T) {
	w := newWorld(t)
	w.filtered("cart", "sluice-cart")
	w.Pools[0].Spec.Gateways = []v1alpha1.PoolGateway{{Namespace: "shop", Name: "traefik", TrustedHops: 1}}
	all := []string{"Middleware sluice-cart", "Middleware sluicepart-ask-sluice-cart", "Middleware sluicepart-clean-sluice-cart"}
	if got := w.hookNames(); !slices.Equal(got, all) {
		t.Fatalf("the hooks are %q, want %q", got, all)
	}
	w.Pools[0].Spec.Gateways = nil
	w.readOnly = true
	if got := w.plan().Pools["default"].Leftover; got.Reason != v1alpha1.ReasonForbidden || !slices.Equal(w.hookNames(), all) {
		t.Errorf("a failed disconnect has the problem %v, and the hooks %q", got, w.hookNames())
	}
	w.readOnly = false
	if got := w.plan().Pools["default"].Leftover; !got.none() || !slices.Equal(w.hookNames(), all[:1]) {
		t.Errorf("a disconnect has the problem %v, and the hooks %q", got, w.hookNames())
	}
}

func TestAHookOfEnvoyThatStaysIsReported(t *testing.T) {
	w := newWorld(t)
	w.pool("other")
	w.plan()
	w.Pools[0].Spec.Gateways = nil
	w.readOnly = true
	if pools := w.plan().Pools; !strings.Contains(pools["default"].Leftover.Message, "sluice-istio still calls") || !pools["other"].Leftover.none() {
		t.Errorf("the pools have %+v", pools)
	}
}

func TestPoliciesKeepTheForwardedHeadersThatTheyRead(t *testing.T) {
	w := newWorld(t)
	w.filtered("cart", "sluice-cart")
	p := w.policy("HTTPRoute/cart")
	for i, step := range []struct {
		key            v1alpha1.Expression
		accepted, want bool
	}{{"request.path", false, false}, {"request.headers['x-real-ip']", true, true}, {"invalid(", false, true}, {"request.path", true, false}} {
		p.Generation++
		p.Spec.Limits[0].Key = []v1alpha1.Expression{step.key}
		if step.accepted {
			p.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue, ObservedGeneration: p.Generation}}
		}
		w.plan()
		if spec := w.hook("Middleware", "sluice-cart").Spec; strings.Contains(spec, "trustForwardHeader") == step.want {
			t.Errorf("step %d: the Middleware is %s", i, spec)
		}
	}
}

func TestHooksDeclareTheWaitOfTheirGateway(t *testing.T) {
	w := newWorld(t)
	w.filtered("cart", "sluice-cart")
	for _, c := range []struct{ maxWait, inEnvoy, inTraefik, reason string }{
		{"5s", `"value":"5s"`, `wait=5s"`, ""},
		{"1m", `"value":"60s"`, `wait=25s"`, v1alpha1.ReasonUnsupported},
	} {
		w.Pools[0].Spec.Gateways = []v1alpha1.PoolGateway{{Namespace: "shop", Name: "traefik", MaxWait: c.maxWait}, {Namespace: "shop", Name: "istio", MaxWait: c.maxWait}}
		states := w.plan().Pools["default"].Gateways
		if states[0].Accepted.Reason != c.reason || !states[1].Accepted.none() {
			t.Errorf("%s: the Gateways are %+v", c.maxWait, states)
		}
		if m, f := w.hook("Middleware", "sluice-cart").Spec, w.hook("EnvoyFilter", "sluice-istio").Spec; !strings.Contains(m, c.inTraefik) || !strings.Contains(f, c.inEnvoy) {
			t.Errorf("%s: the hooks are %s and %s", c.maxWait, m, f)
		}
	}
}

func TestOnlyEnvoyAddsQuotaHeaders(t *testing.T) {
	w := newWorld(t)
	const always = v1alpha1.QuotaHeadersAlways
	w.Pools[0].Spec.Gateways = []v1alpha1.PoolGateway{{Namespace: "shop", Name: "traefik", QuotaHeaders: always}, {Namespace: "shop", Name: "istio", QuotaHeaders: always}}
	if states := w.plan().Pools["default"].Gateways; states[0].Accepted.Reason != v1alpha1.ReasonUnsupported || !states[1].Accepted.none() {
		t.Errorf("the Gateways are %+v", states)
	}
	if spec := w.hook("EnvoyFilter", "sluice-istio").Spec; !strings.Contains(spec, "sluice-quota-headers") {
		t.Errorf("the hook is %s", spec)
	}
}

func TestTraefikKeepsAskingWhileTLSChanges(t *testing.T) {
	strict := &v1alpha1.TLS{}
	permissive := &v1alpha1.TLS{Mode: v1alpha1.TLSPermissive}
	for hops, asking := range []string{"sluice-cart", "sluicepart-ask-sluice-cart"} {
		w := newWorld(t)
		w.Pools[0].Spec.Gateways[2].TrustedHops = int32(hops)
		w.route("cart", true, "name: traefik")
		w.policy("HTTPRoute/cart")
		for _, step := range []struct {
			tls                    *v1alpha1.TLS
			ca                     string
			readOnly               bool
			scheme, written, state string
		}{
			{permissive, "first", false, "http:", "", "fine"},
			{strict, "", false, "http:", "", "waits for a usable certificate"},
			{strict, "first", false, "https:", "first", "fine"},
			{strict, "second", true, "https:", "first", "not programmed"},
			{permissive, "second", false, "https:", "second", "fine"},
			{nil, "", false, "http:", "second", "fine"},
		} {
			w.Pools[0].Spec.TLS = step.tls
			w.Pools[0].CA = step.ca
			w.readOnly = step.readOnly
			state := w.ancestors()
			if h := w.hook("Middleware", asking); h == nil || !strings.Contains(h.Spec, step.scheme) || w.ca != step.written || !strings.Contains(state, step.state) {
				t.Errorf("%+v: the hook is %+v, its CA %q, and the state %q", step, h, w.ca, state)
			}
		}
	}
}
