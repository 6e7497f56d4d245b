package attach

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

var forbidden = Problem{v1alpha1.ReasonForbidden, "no permission"}

func TestAncestors(t *testing.T) {
	const cart = "HTTPRoute/cart"
	onTraefik := func(limit v1alpha1.Limit) func(*world) {
		return func(w *world) {
			w.route("cart", true, "name: traefik")
			p := w.policy(cart)
			w.plan()
			limit.Name = "second"
			p.Spec.Limits = append(p.Spec.Limits, limit)
			p.Generation = 2
		}
	}
	for name, tc := range map[string]struct {
		arrange func(*world) // the policy targets the route cart, unless this sets another
		want    string       // a regular expression for all lines
	}{
		"no route":          {func(*world) {}, "cart: not accepted, TargetNotFound: HTTPRoute shop/cart does not exist"},
		"no Gateway":        {func(w *world) { w.policy("Gateway/gone") }, "gone: not accepted, TargetNotFound.*"},
		"unreadable routes": {func(w *world) { w.Routes[KindHTTPRoute] = Objects[Route]{Problem: forbidden} }, "cart: not accepted, Forbidden.*"},
		"no such rule":      {func(w *world) { w.route("cart", false, "name: istio"); w.policy(cart + "/pay") }, "cart: .*has no rule with the name pay.*"},
		"two targets at one Gateway": {func(w *world) {
			w.route("cart", false, "name: istio", "name: istio, sectionName: http")
			w.policy(cart+"/checkout", "Gateway/istio")
		}, "istio: fine"},
		"a rejected route": {func(w *world) {
			w.rawRoute("cart", `spec: {parentRefs: [{name: istio}]}, status: {parents: [{parentRef: {name: istio}, conditions: [{type: Accepted, status: "False", reason: NotAllowed}]}]}`)
		}, "cart: not accepted, RouteNotAccepted: .*Gateway shop/istio says NotAllowed.*"},
		"the status is of a former parent": {func(w *world) {
			w.rawRoute("cart", `spec: {parentRefs: [{name: envoy}]}, status: {parents: [{parentRef: {name: istio}, conditions: [{type: Accepted, status: "True"}]}]}`)
		}, "cart: not accepted, RouteNotAccepted.*"},
		"only the accepting parent counts": {func(w *world) {
			w.rawRoute("cart", `spec: {parentRefs: [{name: other}, {name: istio, port: 80}]},
				status: {parents: [{parentRef: {namespace: shop, kind: Gateway, name: istio}, conditions: [{type: Accepted, status: "True"}]}]}`)
		}, "istio: fine"},
		"a route of a mesh":    {func(w *world) { w.route("cart", false, `group: "", kind: Service, name: istio`) }, "cart: not accepted, Unsupported: the parent .* is a Service.*"},
		"a Gateway in no pool": {func(w *world) { w.route("cart", false, "name: istio", "name: other") }, "istio: fine\nother: not accepted, GatewayNotInPool.*"},
		"a younger pool": {func(w *world) {
			w.pool("a", "istio")
			w.policy("Gateway/istio").Spec.PoolRef.Name = "a"
		}, "istio: not accepted, GatewayNotInPool: .*belongs to EnforcerPool default, not to a.*"},
		"an unknown controller": {func(w *world) { w.gateway("istio", "example.com/x"); w.policy("Gateway/istio") }, "istio: not accepted, Unsupported: .*example.com/x.*"},
		"a waypoint": {func(w *world) {
			w.gateway("istio", "istio.io/mesh-controller")
			w.policy("Gateway/istio")
		}, "istio: not accepted, Unsupported: Gateway shop/istio is a waypoint.*docs/mesh.md"},
		"a waypoint of another controller, in no pool": {func(w *world) {
			w.Gateways = with(w, w.Gateways, GatewayOf, `{kind: Gateway, metadata: {namespace: shop, name: way}, spec: {gatewayClassName: istio, listeners: [{name: a, port: 15008, protocol: HBONE}]}}`)
			w.policy("Gateway/way")
		}, "way: not accepted, Unsupported: Gateway shop/way is a waypoint.*"},
		"Istio confuses two rules": {func(w *world) {
			w.route("cart", false, "name: istio")
			w.route("till", false, "name: istio, sectionName: https")
		}, "istio: Istio has the name checkout for rules of both HTTPRoute shop/cart and HTTPRoute shop/till.*"},
		"the same host, path and name at two ports": {func(w *world) {
			for name, listener := range map[string]string{"cart": "https", "redirect": "http"} {
				w.rawRoute(name, fmt.Sprintf(`spec: {parentRefs: [{name: istio, sectionName: %s}], hostnames: [a.example], rules: [{name: main}]},
					status: {parents: [{parentRef: {name: istio}, conditions: [{type: Accepted, status: "True"}]}]}`, listener))
			}
		}, "istio: Istio has the name main for rules of both HTTPRoute shop/cart and HTTPRoute shop/redirect, and enforcers do not know the port.*"},
		"the pods of another Gateway": {func(w *world) {
			w.Gateways = with(w, w.Gateways, GatewayOf, `{kind: Gateway, metadata: {namespace: shop, name: second}, spec: {gatewayClassName: istio,
				addresses: [{type: Hostname, value: istio-istio.shop.svc.cluster.local}], listeners: [{name: http, port: 80, protocol: HTTP}]}}`)
			w.pool("other", "second")
			w.policy("Gateway/second").Spec.PoolRef.Name = "other"
		}, "second: not accepted, Unsupported: .*uses the pods of Gateway shop/istio.*"},
		"a Gateway without HTTP": {func(w *world) {
			w.Gateways = with(w, w.Gateways, GatewayOf, `{kind: Gateway, metadata: {namespace: shop, name: istio}, spec: {gatewayClassName: istio, listeners: [{name: a, port: 443, protocol: TLS}]}}`)
			w.policy("Gateway/istio")
		}, "istio: not accepted, Unsupported: .*no listener for HTTP.*"},
		"listeners with different hosts": {func(w *world) {
			w.route("cart", false, "name: istio, sectionName: http")
			w.route("till", false, "name: istio, sectionName: https")
		}, "istio: fine"},

		"Traefik":              {onTraefik(v1alpha1.Limit{Key: []v1alpha1.Expression{"route.name", "invalid("}}), "traefik: fine"},
		"Traefik and a key":    {onTraefik(v1alpha1.Limit{Key: []v1alpha1.Expression{"jwt['sub']"}}), "traefik: not accepted, Unsupported: limit second reads jwt.*"},
		"Traefik and the body": {onTraefik(v1alpha1.Limit{Key: []v1alpha1.Expression{"request.json['model']"}}), "traefik: .*limit second reads request.json.*"},
		"Traefik and when":     {onTraefik(v1alpha1.Limit{When: []v1alpha1.Expression{"jwt['plan'] == 'a'"}}), "traefik: .*limit second reads jwt.*"},
		"Traefik and a plan":   {onTraefik(v1alpha1.Limit{Overrides: []v1alpha1.Override{{When: []v1alpha1.Expression{"jwt['plan'] == 'a'"}}}}), "traefik: .*limit second reads jwt.*"},
		"Traefik and a number": {onTraefik(v1alpha1.Limit{Rate: v1alpha1.Rate{From: v1alpha1.RateFrom{Requests: "int(jwt['quota'])"}}}), "traefik: .*limit second reads jwt.*"},
		"Traefik and the key of a table": {func(w *world) {
			w.route("cart", true, "name: traefik")
			p := w.policy(cart)
			p.Spec.Table = &v1alpha1.TableRef{Name: "customers", Key: "jwt['sub']"}
			p.Spec.Limits = []v1alpha1.Limit{{Name: "org", Key: []v1alpha1.Expression{"row['org']"}}}
		}, "traefik: .*limit org reads jwt.*"},
		"Traefik and a response": {onTraefik(v1alpha1.Limit{Cost: new(v1alpha1.Expression("response.status"))}), "traefik: .*limit second reads response.*"},
		"Traefik and usage":      {onTraefik(v1alpha1.Limit{Cost: new(v1alpha1.Expression("usage.total"))}), "traefik: .*limit second reads response or usage.*"},
		"Traefik and inFlight":   {onTraefik(v1alpha1.Limit{InFlight: &v1alpha1.InFlight{}}), "traefik: .*limit second has inFlight.*"},
		"Traefik and a rule":     {func(w *world) { w.route("cart", true, "name: traefik"); w.policy(cart + "/checkout") }, "traefik: .*remove sectionName.*"},
		"Traefik's Gateway needs the filter where rules have backends": {func(w *world) {
			w.route("cart", true, "name: traefik")
			w.rawRoute("redirect", `spec: {parentRefs: [{name: traefik}], rules: [{}]}, status: {parents: [{parentRef: {name: traefik}, conditions: [{type: Accepted, status: "True"}]}]}`)
			w.route("search", false, "name: traefik")
			w.route("till", false, "name: traefik")
			w.policy("Gateway/traefik")
		}, `traefik: not programmed, FilterMissing: 2 routes .* shop/search: .*spec.rules\[0\].*\n- type: ExtensionRef\n.*name: sluice-search}`},
		"two Gateways of Traefik": {func(w *world) {
			w.gateway("z", "traefik.io/gateway-controller")
			w.Pools = nil
			w.pool("default", "traefik", "z")
			w.route("cart", true, "name: z", "name: traefik")
			w.policy(cart, "Gateway/z")
		}, "traefik: fine\nz: Traefik does not report the Gateway .* through Gateway shop/traefik.*"},
		"Gateways of Traefik in two pools": {func(w *world) {
			w.gateway("z", "traefik.io/gateway-controller")
			w.pool("other", "z")
			w.route("cart", true, "name: z", "name: traefik")
			w.policy("Gateway/z").Spec.PoolRef.Name = "other"
		}, "z: not accepted, Unsupported: .*can ask only one pool.*"},
		"a named implementation": {func(w *world) {
			w.gateway("istio", "openshift.io/gateway-controller/v1")
			w.Pools[0].Spec.Gateways[1].Implementation = v1alpha1.ImplementationIstio
			w.route("cart", false, "name: istio")
		}, "istio: fine"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.policy(cart)
			tc.arrange(w)
			if got := w.ancestors(); !regexp.MustCompile("^" + tc.want + "$").MatchString(got) {
				t.Errorf("ancestors:\n%s\nwant:\n%s", got, tc.want)
			}
		})
	}
}

func TestSettingsOfThePool(t *testing.T) {
	const unsupported = v1alpha1.ReasonUnsupported
	mutual := &v1alpha1.ClientValidation{}
	for name, tc := range map[string]struct {
		edit           func(*Pool)
		istio, traefik string // reasons
		hook           string // part of the spec of Istio's hook; "" for no hook
	}{
		"defaults": {func(*Pool) {}, "", "", `"failure_mode_allow":true`},
		"Deny": {func(p *Pool) {
			p.Spec.Gateways[1].OnFailure = "Deny"
			p.Spec.Gateways[2].OnFailure = "Deny"
		}, "", "", `"failure_mode_allow":false`},
		"Admit":      {func(p *Pool) { p.Spec.Gateways[2].OnFailure = "Admit" }, "", unsupported, "default-enforcers.sluice-system.svc"},
		"Baseline":   {func(p *Pool) { p.Spec.Protection = v1alpha1.ProtectionBaseline }, "", "", "sluice.sluice-system.svc"},
		"Restricted": {func(p *Pool) { p.Spec.Protection = v1alpha1.ProtectionRestricted }, unsupported, unsupported, ""},
		"TLS": {func(p *Pool) {
			p.Spec.TLS = &v1alpha1.TLS{}
			p.CA = "PEM"
		}, "", "", `"inline_string":"PEM"`},
		"TLS, no Secret": {func(p *Pool) { p.Spec.TLS = &v1alpha1.TLS{} }, v1alpha1.ReasonReconciling, v1alpha1.ReasonReconciling, ""},
		"mutual TLS": {func(p *Pool) {
			p.Spec.TLS = &v1alpha1.TLS{ClientValidation: mutual}
			p.CA = "PEM"
		}, unsupported, unsupported, ""},
		"Permissive": {func(p *Pool) {
			p.Spec.TLS = &v1alpha1.TLS{Mode: "Permissive", ClientValidation: mutual}
			p.CA = "PEM"
		}, "", "", "sluice"},
		"your own Service":  {func(p *Pool) { p.Spec.ServiceName = "mine" }, "", "", "mine.sluice-system.svc"},
		"a special address": {func(p *Pool) { p.GRPC = Address{"127.0.0.1", 7} }, "", "", `"address":"127.0.0.1","port_value":7`},
	} {
		w := newWorld(t)
		tc.edit(&w.Pools[0])
		states := w.plan().Pools["default"].Gateways
		for i, want := range []string{tc.istio, tc.traefik} {
			if g := states[i+1]; g.Accepted.Reason+g.Programmed.Reason != want {
				t.Errorf("%s: %+v, want the reason %q", name, g, want)
			}
		}
		if h := w.hook("EnvoyFilter", "sluice-istio"); (h == nil) != (tc.hook == "") || h != nil && !strings.Contains(h.Spec, tc.hook) {
			t.Errorf("%s: the hook is %+v, want %q in it", name, h, tc.hook)
		}
	}
}

// While a pool changes to Permissive, its old enforcers accept only the old protocol.
func TestPermissiveKeepsTheProtocolOfAHook(t *testing.T) {
	w := newWorld(t)
	w.Pools[0].CA = "PEM"
	permissive := &v1alpha1.TLS{Mode: v1alpha1.TLSPermissive}
	for i, step := range []struct {
		tls  *v1alpha1.TLS
		want bool
	}{{nil, false}, {permissive, false}, {&v1alpha1.TLS{}, true}, {permissive, true}, {nil, false}} {
		w.Pools[0].Spec.TLS = step.tls
		w.plan()
		if got := strings.Contains(w.hook("EnvoyPatchPolicy", "sluice.filter-envoy").Spec, "PEM"); got != step.want {
			t.Errorf("step %d: TLS is %t, want %t", i, got, step.want)
		}
	}
}

func TestWhichHooksStay(t *testing.T) {
	all := []string{
		"EnvoyFilter sluice-istio", "EnvoyPatchPolicy sluice-envoy", "EnvoyPatchPolicy sluice.filter-envoy", "Middleware sluice-cart", "Middleware sluice-search",
	}
	for name, tc := range map[string]struct {
		change func(*world)
		want   []string
		idle   bool // the referenced Middleware no longer calls the pool
	}{
		"unreadable Gateways":    {func(w *world) { w.Gateways = Objects[gatewayv1.Gateway]{Problem: forbidden} }, all, false},
		"unreadable classes":     {func(w *world) { w.Classes = Objects[Class]{Problem: forbidden} }, all, false},
		"unreadable routes":      {func(w *world) { w.Routes[KindHTTPRoute] = Objects[Route]{Problem: forbidden} }, all, false},
		"a wrong setting":        {func(w *world) { w.Pools[0].Spec.Gateways[2].OnFailure = v1alpha1.OnFailureAdmit }, all, false},
		"calls are refused":      {func(w *world) { w.Pools[0].Spec.Protection = v1alpha1.ProtectionRestricted }, all[3:4], true},
		"old enforcers need TLS": {func(w *world) { w.Pools[0].Former.TLS = true }, all[:4], true},
		"no policy":              {func(w *world) { w.Policies = nil }, all[:4], false},
		"not yet accepted": {func(w *world) {
			w.rawRoute("cart", "spec: {parentRefs: [{name: traefik}]}")
			w.policy("HTTPRoute/cart", "HTTPRoute/search")
		}, all, false},
		"no pool":           {func(w *world) { w.Pools = nil }, all[3:4], true},
		"another Gateway":   {func(w *world) { w.route("cart", true, "name: other") }, all, true},
		"another class":     {func(w *world) { w.gateway("istio", "traefik.io/gateway-controller") }, all[1:], false},
		"an unused Gateway": {func(w *world) { w.Pools[0].Spec.Gateways = w.Pools[0].Spec.Gateways[2:] }, all[3:], false},
	} {
		w := newWorld(t)
		w.route("cart", true, "name: traefik")
		w.route("search", false, "name: traefik")
		w.route("untouched", false, "name: traefik")
		w.policy("HTTPRoute/search")
		if got := w.hookNames(); !slices.Equal(got, all) {
			t.Fatalf("the first hooks are %q, want %q", got, all)
		}
		tc.change(w)
		if got := w.hookNames(); !slices.Equal(got, tc.want) {
			t.Errorf("%s: the hooks are %q, want %q", name, got, tc.want)
		} else if spec := w.hook("Middleware", "sluice-cart").Spec; strings.Contains(spec, "forwardAuth") == tc.idle {
			t.Errorf("%s: the referenced Middleware is %s", name, spec)
		}
	}
}
