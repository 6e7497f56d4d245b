// Package gatewayapi follows a policy from kubectl to a 429 of the real Traefik, with a real API server and the
// programs of Sluice. `make traefik` runs it. For Envoy Gateway, see hack/gateway.
package gatewayapi

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const alice = "Authorization: alice"

func TestTraefik(t *testing.T) {
	w := start(t)
	w.await(200, "/catalog")
	w.kubectl("wait", "-n", "sluice-system", "enforcerpool/default", "--for=condition=GatewaysProgrammed", "--timeout=1m")

	began := time.Now()
	w.apply("cart.yaml")
	w.await(429, "/cart", alice, "X-Team: first")
	w.stage.Say("the first 429 came %.1f s after kubectl apply of the route and its policy (the goal is 5 s)", time.Since(began).Seconds())

	w.stage.Say("the user's authentication answers first, and its denials cost nothing")
	w.expect([]int{401, 401, 401}, "/cart", "X-Team: red")
	w.expect([]int{403, 403, 403}, "/cart", "X-Team: red", "Authorization: mallory")
	w.expect([]int{200, 200, 429}, "/cart", "X-Team: red", alice)
	w.expect([]int{401}, "/cart", "X-Team: red")
	if _, header := w.get("/cart", "X-Team: red", alice); header.Get("Retry-After") == "" {
		t.Errorf("a 429 has no Retry-After: %v", header)
	}

	w.stage.Say("other clients and other routes pass")
	w.expect([]int{200}, "/cart", "X-Team: blue", alice)
	w.expect([]int{200, 200, 200}, "/catalog", "X-Team: red", alice)
	w.condition("cart", v1alpha1.ConditionEnforced, v1alpha1.ReasonEnforced)
	w.kubectl("wait", "-n", "shop", "rlp/cart", "--for=condition=Ready", "--timeout=1m")

	w.stage.Say("the status names the filter that a route lacks")
	w.addMissingFilter()

	w.stage.Say("the route works without its policy, and the hook is unchanged")
	version := func() string {
		return w.kubectl("get", "-n", "shop", "middleware.traefik.io/sluice-cart", "-o", "jsonpath={.metadata.uid}/{.metadata.resourceVersion}")
	}
	before := version()
	w.kubectl("delete", "-n", "shop", "rlp/cart")
	w.await(200, "/cart", "X-Team: red", alice)
	w.expect([]int{200, 200, 200}, "/cart", "X-Team: red", alice)
	w.expect([]int{401}, "/cart")
	if after := version(); after != before {
		t.Errorf("the Middleware was %s, and is %s", before, after)
	}

	w.stage.Say("the route needs no enforcer after its Gateway has left the pool")
	w.kubectl("patch", "-n", "sluice-system", "enforcerpool/default", "--type=json", "-p", `[{"op": "remove", "path": "/spec/gateways"}]`)
	w.must(w.stage.Eventually("a Middleware without forwardAuth", func() error {
		if address := w.kubectl("get", "-n", "shop", "middleware.traefik.io/sluice-cart", "-o", "jsonpath={.spec.forwardAuth.address}"); address != "" {
			return fmt.Errorf("it asks %s", address)
		}
		return nil
	}))
	w.enforcer.Kill()
	w.await(200, "/cart", alice)
}

// addMissingFilter does what the status of a policy tells its user to do.
func (w *world) addMissingFilter() {
	w.apply("orders.yaml")
	advice := w.condition("orders", v1alpha1.ConditionProgrammed, v1alpha1.ReasonFilterMissing).Message
	name := regexp.MustCompile(`sluice-orders[-.\w]*\w`).FindString(advice)
	if name == "" {
		w.t.Fatalf("the status names no Middleware: %s", advice)
	}
	w.kubectl("patch", "-n", "shop", "httproute/orders.v1", "--type=json", "-p", fmt.Sprintf(
		`[{"op": "add", "path": "/spec/rules/0/filters", "value": [{"type": "ExtensionRef", "extensionRef": {"group": "traefik.io", "kind": "Middleware", "name": %q}}]}]`, name))
	w.await(429, "/orders/new")
	w.expect([]int{429}, "/orders/new", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Uri: /orders/old")
	w.expect([]int{200, 200}, "/orders/old")
	w.condition("orders", v1alpha1.ConditionEnforced, v1alpha1.ReasonEnforced)
}

// get sends a request to Traefik. The status is 0 if there is no answer.
func (w *world) get(path string, headers ...string) (int, http.Header) {
	req, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, "http://"+w.traefik+path, nil)
	w.must(err)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return 0, nil
	}
	w.must(resp.Body.Close())
	return resp.StatusCode, resp.Header
}

// expect sends a request once for each status.
func (w *world) expect(want []int, path string, headers ...string) {
	w.t.Helper()
	got := make([]int, len(want))
	for i := range got {
		got[i], _ = w.get(path, headers...)
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%s with %q: got %v, want %v", path, headers, got, want)
	}
}

// await repeats a request until it gets a status.
func (w *world) await(want int, path string, headers ...string) {
	w.t.Helper()
	w.must(w.stage.Eventually(fmt.Sprint(want, " at ", path), func() error {
		if got, _ := w.get(path, headers...); got != want {
			return fmt.Errorf("the status is %d", got)
		}
		return nil
	}))
}

// condition waits until a policy has one ancestor, the Gateway, and its condition has a reason.
func (w *world) condition(policy, kind, reason string) (found *metav1.Condition) {
	w.t.Helper()
	scheme := runtime.NewScheme()
	w.must(v1alpha1.AddToScheme(scheme))
	api, err := client.New(w.cluster.Config, client.Options{Scheme: scheme})
	w.must(err)
	w.must(w.stage.Eventually(kind+" with the reason "+reason, func() error {
		var p v1alpha1.RateLimitPolicy
		if err := api.Get(w.t.Context(), client.ObjectKey{Namespace: "shop", Name: policy}, &p); err != nil {
			return err
		}
		if a := p.Status.Ancestors; len(a) == 1 && a[0].AncestorRef.Name == "edge" {
			if found = meta.FindStatusCondition(a[0].Conditions, kind); found != nil && found.Reason == reason {
				return nil
			}
		}
		return fmt.Errorf("the ancestors of %s are %+v", policy, p.Status.Ancestors)
	}))
	return found
}
