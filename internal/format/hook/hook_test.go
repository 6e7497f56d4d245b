package hook

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// The tests of hack/schemas check the objects against the types of their products.

var pool = Pool{Service: "sluice.sluice-system.svc", Enforcers: "default-enforcers.sluice-system.svc"}

func gateway(listeners ...gatewayv1.Listener) *gatewayv1.Gateway {
	return &gatewayv1.Gateway{
		ObjectMeta: metav1.ObjectMeta{Namespace: "edge", Name: "public", UID: "1"},
		Spec:       gatewayv1.GatewaySpec{Listeners: listeners},
	}
}

func TestOnFailure(t *testing.T) {
	for onFailure, want := range map[OnFailure]bool{"": true, Admit: true, Deny: false} {
		if got, found, _ := unstructured.NestedBool(Filter("edge/public", Options{OnFailure: onFailure}), "typed_config", "failure_mode_allow"); !found || got != want {
			t.Errorf("with %q, failure_mode_allow is %v", onFailure, got)
		}
	}
}

func TestHooksBelongToTheirTargets(t *testing.T) {
	g := gateway(gatewayv1.Listener{Name: "secure", Port: 443, Protocol: "HTTPS"})
	secure := pool
	secure.CA = "PEM"
	merged := EnvoyGateway{g, []*gatewayv1.Gateway{g}}
	patch := merged.Patch(secure, Options{})
	for want, u := range map[string]*unstructured.Unstructured{
		"EnvoyPatchPolicy edge/sluice.filter-public of Gateway public 1": patch,
		"EnvoyPatchPolicy edge/sluice-public of Gateway public 1":        merged.Confirmation(patch, merged.Ports()),
		"EnvoyFilter edge/sluice-public of Gateway public 1":             EnvoyFilter(g, secure, Options{}),
	} {
		u = u.DeepCopy() // panics for a value that is not JSON
		owner := u.GetOwnerReferences()[0]
		if got := strings.Join([]string{u.GetKind(), u.GetNamespace() + "/" + u.GetName(), "of", owner.Kind, owner.Name, string(owner.UID)}, " "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestMiddlewareNamesItsRoute(t *testing.T) {
	m := Middlewares("sluice-cart", Route{Kind: "GRPCRoute", Namespace: "shop", Name: "cart.v1", Gateways: []string{"edge/public"}}, pool)[0].DeepCopy()
	const want = "http://sluice.sluice-system.svc:8080/v1/route/grpcroute/shop/cart.v1?gateway=edge/public&headers=x-forwarded&hops=1"
	if got, _, _ := unstructured.NestedString(m.Object, "spec", "forwardAuth", "address"); got != want {
		t.Errorf("the address is %s, want %s", got, want)
	}
}

func TestNamesAreValidAndDistinct(t *testing.T) {
	long := strings.Repeat("a", 234) + "-" + strings.Repeat("b", 17)
	middlewares := map[string]bool{}
	patches := map[string]bool{}
	add := func(seen map[string]bool, name string) {
		if faults := validation.IsDNS1123Subdomain(name); len(faults) > 0 || seen[name] {
			t.Errorf("%s is taken or invalid: %q", name, faults)
		}
		seen[name] = true
	}
	for _, target := range []string{"a", "grpc-a", "filter-a", "a-b", "a.b", "a--b", long + "1", long + "2"} {
		add(patches, Name(target))
		add(patches, PatchName(target))
		add(middlewares, MiddlewareName("HTTPRoute", target))
		add(middlewares, MiddlewareName("GRPCRoute", target))
		clean, ask := PartNames(MiddlewareName("HTTPRoute", target))
		add(middlewares, clean)
		add(middlewares, ask)
	}
	for name := range middlewares {
		if strings.Contains(name, ".") || strings.Contains(name, "--") {
			t.Errorf("Traefik would not find %s", name)
		}
	}
}

func TestEnvoyOutlastsTheWaitAtSeveralEnforcers(t *testing.T) {
	for maxWait, want := range map[time.Duration]string{0: "20s []", 7500 * time.Millisecond: "31s [map[key:sluice-max-wait value:7.5s]]", time.Minute: "241s [map[key:sluice-max-wait value:60s]]"} {
		config := Filter("edge/public", Options{MaxWait: maxWait, OnFailure: Deny})["typed_config"].(fields)
		if got := fmt.Sprint(config["message_timeout"], " ", config["grpc_service"].(fields)["initial_metadata"].(list)[2:]); got != want {
			t.Errorf("%v: the timeout and the metadata are %s, want %s", maxWait, got, want)
		}
	}
}

func TestAHookDeclaresItsTimeout(t *testing.T) {
	for _, o := range []Options{{}, {OnFailure: Deny}, {MaxWait: 5 * time.Second}} {
		config := Filter("edge/public", o)["typed_config"].(fields)
		want := fmt.Sprint(fields{"key": "sluice-message-timeout", "value": config["message_timeout"]})
		if got := fmt.Sprint(config["grpc_service"].(fields)["initial_metadata"]); !strings.Contains(got, want) {
			t.Errorf("%+v: the metadata %s lacks %s", o, got, want)
		}
		if got := config["max_message_timeout"]; got != "300s" {
			t.Errorf("%+v: max_message_timeout is %v, but enforcers ask for 300s", o, got)
		}
	}
}

func TestOnlyAHookWithAWaitGetsMoreRetries(t *testing.T) {
	for maxWait, want := range map[time.Duration]bool{0: false, time.Second: true} {
		spec := fmt.Sprint(EnvoyFilter(gateway(), Pool{}, Options{MaxWait: maxWait}).Object)
		if strings.Contains(spec, "num_retries:12") != want || !strings.Contains(spec, "connection_keepalive") {
			t.Errorf("%v: the hook is %s", maxWait, spec)
		}
	}
}

func TestOnlyAHookWithAWaitOpensTheConnectionWindow(t *testing.T) {
	g := gateway(gatewayv1.Listener{Name: "plain", Port: 80, Protocol: "HTTP"}, gatewayv1.Listener{Name: "secure", Port: 443, Protocol: "HTTPS"})
	for maxWait, want := range map[time.Duration]string{0: "0 0", time.Second: "4 1"} {
		o := Options{MaxWait: maxWait}
		windows := func(u *unstructured.Unstructured) int {
			return strings.Count(fmt.Sprint(u.Object), "initial_connection_window_size")
		}
		got := fmt.Sprint(windows(EnvoyGateway{Gateway: g}.Patch(pool, o)), windows(EnvoyFilter(g, pool, o)))
		if got != want {
			t.Errorf("%v: Envoy Gateway and Istio get %s windows, want %s", maxWait, got, want)
		}
	}
}

func TestAHookThatFailsOpenOutlastsABurst(t *testing.T) {
	for maxWait, want := range map[time.Duration]string{0: "20s", 5 * time.Second: "21s"} {
		if got := Filter("edge/public", Options{MaxWait: maxWait})["typed_config"].(fields)["message_timeout"]; got != want {
			t.Errorf("%v: the timeout is %s, want %s", maxWait, got, want)
		}
	}
}

func TestNoClientCanMakeEnvoyCloseItsConnection(t *testing.T) {
	spec := fmt.Sprint(EnvoyFilter(gateway(), Pool{}, Options{}).Object)
	if !strings.Contains(spec, "max_outbound_control_frames:2147483647 max_outbound_frames:2147483647") {
		t.Errorf("the hook is %s", spec)
	}
}

// Envoy drains its connections when the filter changes, and operators turn the log on during an incident.
func TestTheFilterIsAlwaysReadyForTheLogOfDenials(t *testing.T) {
	if spec := fmt.Sprint(Filter("edge/public", Options{})); !strings.Contains(spec, "receiving_namespaces:map[untyped:[sluice]]") {
		t.Errorf("the filter is %s", spec)
	}
}
