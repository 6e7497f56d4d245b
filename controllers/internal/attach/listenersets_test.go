package attach

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func (w *world) listenerSet(name, gateway string, port int, accepted string) {
	w.ListenerSets = with(w, w.ListenerSets, ListenerSetOf, fmt.Sprintf(`{kind: ListenerSet, metadata: {namespace: shop, name: %s},
		spec: {parentRef: {name: %s}, listeners: [{name: web, port: %d, protocol: HTTP, hostname: %[1]s.example}]}, status: {conditions: [{type: Accepted, status: %[4]q}]}}`,
		name, gateway, port, accepted))
}

func TestListenerSetsGetTheHook(t *testing.T) {
	w := newWorld(t)
	w.listenerSet("shared", "envoy", 80, "True")
	w.listenerSet("site", "envoy", 8080, "True")
	w.listenerSet("stranger", "envoy", 9090, "False")
	w.plan()
	for listener, want := range map[string]bool{"shared": true, "site": true, "stranger": false} {
		if got := strings.Contains(w.patch().Spec, `"shop/envoy/shop/`+listener+`/web"`); got != want {
			t.Errorf("the hook has the set %s: %t, want %t", listener, got, want)
		}
	}
	w.ListenerSets = Objects[ListenerSet]{Problem: forbidden}
	w.Gateways.Items[types.NamespacedName{Namespace: "shop", Name: "envoy"}].Status.AttachedListenerSets = new(int32(2))
	if got := w.applyAll(); got.Reason != v1alpha1.ReasonForbidden || !strings.Contains(got.Message, "2 of the ListenerSets") {
		t.Errorf("with unreadable ListenerSets, the Gateway has %v", got)
	}
}

func TestTheRouteOfAListenerSetBelongsToItsGateway(t *testing.T) {
	w := newWorld(t)
	w.listenerSet("site", "istio", 80, "True")
	w.route("cart", false, "kind: ListenerSet, name: site")
	w.policy("HTTPRoute/cart")
	got := w.ancestors()
	routes := w.plan().Pools["default"].Routes
	if got != "istio: fine" || len(routes) != 1 || !slices.Equal(routes[0].Hostnames, []string{"site.example"}) {
		t.Errorf("the policy has %s, and the routes are %+v", got, routes)
	}
}

func TestIstioKeepsItsRoutesWithoutItsClass(t *testing.T) {
	w := newWorld(t)
	w.route("cart", false, "name: istio")
	w.plan()
	delete(w.Classes.Items, types.NamespacedName{Name: "istio"})
	if routes := w.plan().Pools["default"].Routes; len(routes) != 1 {
		t.Errorf("the routes are %+v", routes)
	}
}
