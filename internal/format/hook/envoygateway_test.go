package hook

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// patched returns the names of the resources that a policy patches.
func patched(policy *unstructured.Unstructured) (names []string) {
	patches, _, _ := unstructured.NestedSlice(policy.Object, "spec", "jsonPatches")
	for _, p := range patches {
		names = append(names, p.(fields)["name"].(string))
	}
	return names
}

func reject(g *gatewayv1.Gateway, listener gatewayv1.SectionName) {
	g.Status.Listeners = append(g.Status.Listeners, gatewayv1.ListenerStatus{
		Name: listener, Conditions: []metav1.Condition{{Type: "Programmed", Status: metav1.ConditionFalse}},
	})
}

func TestEachNameThatAListenerMayGetIsPatched(t *testing.T) {
	g := gateway(
		gatewayv1.Listener{Name: "shop", Port: 8080, Protocol: "HTTP"},
		gatewayv1.Listener{Name: "blog", Port: 8080, Protocol: "HTTP"},
		gatewayv1.Listener{Name: "passthrough", Port: 443, Protocol: "TLS"},
		gatewayv1.Listener{Name: "first", Port: 443, Protocol: "HTTPS"},
		gatewayv1.Listener{Name: "second", Port: 443, Protocol: "HTTPS"},
		gatewayv1.Listener{Name: "database", Port: 5432, Protocol: "TCP"},
		gatewayv1.Listener{Name: "admin", Port: 8443, Protocol: "HTTPS"},
		gatewayv1.Listener{Name: "tunnel", Port: 8443, Protocol: "UDP"},
	)
	want := []string{
		"sluice", "tcp-80",
		"tcp-443", "edge/public/first", "edge/public/second", "udp-443", "edge/public/first-quic", "edge/public/second-quic",
		"tcp-8080", "edge/public/shop", "edge/public/blog",
		"tcp-8443", "edge/public/admin",
	}
	for _, when := range []string{"with all certificates", "without the first certificate"} {
		if got := patched(EnvoyGateway{Gateway: g}.Patch(pool, Options{})); !slices.Equal(got, want) {
			t.Errorf("%s, the patch has %q, want %q", when, got, want)
		}
		reject(g, "first")
	}
}

func TestTheNamesOfAPortAreBounded(t *testing.T) {
	// with returns a Gateway with some listeners, of which the first ones are invalid.
	with := func(name string, listeners, invalid int) *gatewayv1.Gateway {
		g := gateway()
		g.Name = name
		for i := range listeners {
			name := gatewayv1.SectionName(fmt.Sprint("l", i))
			g.Spec.Listeners = append(g.Spec.Listeners, gatewayv1.Listener{Name: name, Port: 80, Protocol: "HTTP"})
			if i < invalid {
				reject(g, name)
			}
		}
		return g
	}
	young := with("young", 1, 0)
	for name, tc := range map[string]struct {
		site EnvoyGateway
		want string // the number of names by listener, and the last one
	}{
		"all listeners of a Gateway":   {EnvoyGateway{Gateway: with("a", 64, 0)}, "64 edge/a/l63"},
		"the first valid one of many":  {EnvoyGateway{Gateway: with("a", 200, 100)}, "65 edge/a/l100"},
		"only older merged Gateways":   {EnvoyGateway{young, []*gatewayv1.Gateway{with("a", 5, 0), with("b", 5, 0), young}}, "10 edge/b/l4"},
		"unless they lack valid names": {EnvoyGateway{young, []*gatewayv1.Gateway{with("a", 9, 9), young}}, "10 edge/young/l0"},
	} {
		names := tc.site.Ports()[0].Names[1:]
		if got := fmt.Sprint(len(names), " ", names[len(names)-1]); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}

func TestAMergedGatewayPatchesOnlyItsOwnChainsForHTTPS(t *testing.T) {
	g := gateway(gatewayv1.Listener{Name: "secure", Port: 443, Protocol: "HTTPS"}, gatewayv1.Listener{Name: "tcp", Port: 80, Protocol: "TCP"})
	spec := fmt.Sprint(EnvoyGateway{g, []*gatewayv1.Gateway{g}}.Patch(pool, Options{MaxWait: time.Second}).Object["spec"])
	if strings.Count(spec, `"^edge/public/.*"`) != strings.Count(spec, "jsonPath") || strings.Contains(spec, "SkipFilter") {
		t.Errorf("the patch is %s", spec)
	}
}

func TestAMergedGatewayPatchesItsClass(t *testing.T) {
	g := gateway(gatewayv1.Listener{Name: "http", Port: 80, Protocol: "HTTP"})
	g.Spec.GatewayClassName = "shared"
	older := gateway(gatewayv1.Listener{Name: "web", Port: 80, Protocol: "HTTP"}, gatewayv1.Listener{Name: "secure", Port: 443, Protocol: "HTTPS"})
	older.Name = "older"
	patch := EnvoyGateway{g, []*gatewayv1.Gateway{older, g}}.Patch(pool, Options{})
	if got, want := patched(patch), []string{"sluice.edge.public", "tcp-80", "edge/older/web", "edge/public/http"}; !slices.Equal(got, want) {
		t.Errorf("the patch has %q, want %q", got, want)
	}
	for _, want := range []string{"kind:GatewayClass name:shared", "cluster_name:sluice.edge.public", "SkipFilter", "stringValue:public", "stringValue:edge"} {
		if spec := fmt.Sprint(patch.Object["spec"]); !strings.Contains(spec, want) {
			t.Errorf("the patch lacks %s: %s", want, spec)
		}
	}
}

func TestAConfirmationChangesWithWhatMakesItsStatusStale(t *testing.T) {
	g := EnvoyGateway{Gateway: gateway(gatewayv1.Listener{Name: "http", Port: 80, Protocol: "HTTP"})}
	priority := func(o Options) int64 {
		p, _, _ := unstructured.NestedInt64(g.Confirmation(g.Patch(pool, o), nil).Object, "spec", "priority")
		return p
	}
	first := priority(Options{})
	again := priority(Options{})
	denying := priority(Options{OnFailure: Deny})
	g.Status.Addresses = []gatewayv1.GatewayStatusAddress{{Value: "192.0.2.1"}}
	if moved := priority(Options{}); first <= lastPriority || again != first || denying == first || moved == first {
		t.Errorf("the priority is %d, then %d, with other options %d, and at another address %d", first, again, denying, moved)
	}
}
