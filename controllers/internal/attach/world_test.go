package attach

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// world is a cluster and its Writer. It begins with the Gateways envoy, istio and traefik in the pool default.
// All objects are in the namespace shop.
type world struct {
	*testing.T
	Cluster
	planner  Planner
	readOnly bool   // the manager may not write hooks
	ca       string // in the Secret for Traefik
}

func newWorld(t *testing.T) *world {
	w := &world{T: t}
	w.Routes = map[string]Objects[Route]{}
	w.Hooks = map[string]Objects[Hook]{}
	w.Settings = map[string]Objects[Setting]{}
	w.gateway("envoy", "gateway.envoyproxy.io/gatewayclass-controller")
	w.gateway("istio", "istio.io/gateway-controller")
	w.gateway("traefik", "traefik.io/gateway-controller")
	w.pool("default", "envoy", "istio", "traefik")
	return w
}

// with returns objects with one more, from YAML.
func with[T any](w *world, objects Objects[T], read func(*unstructured.Unstructured) (*T, error), text string) Objects[T] {
	w.Helper()
	u := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(text), u); err != nil {
		w.Fatal(err)
	}
	item, err := read(u)
	if err != nil {
		w.Fatal(err)
	}
	if objects.Items == nil {
		objects.Items = map[types.NamespacedName]*T{}
	}
	objects.Items[types.NamespacedName{Namespace: u.GetNamespace(), Name: u.GetName()}] = item
	return objects
}

func (w *world) gateway(name, controller string) {
	w.Classes = with(w, w.Classes, ClassOf, fmt.Sprintf(`{kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: %s}}`, name, controller))
	w.Gateways = with(w, w.Gateways, GatewayOf, fmt.Sprintf(`{kind: Gateway, metadata: {namespace: shop, name: %s}, spec: {gatewayClassName: %[1]s, listeners: [
		{name: http, port: 80, protocol: HTTP, hostname: a.example}, {name: https, port: 443, protocol: HTTPS, hostname: b.example}]}}`, name))
}

// pool adds a pool that is younger than the others.
func (w *world) pool(name string, gateways ...string) {
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{
		Namespace: "sluice-system", Name: name, CreationTimestamp: metav1.NewTime(time.Unix(int64(len(w.Pools)), 0)),
	}}
	for _, g := range gateways {
		pool.Spec.Gateways = append(pool.Spec.Gateways, v1alpha1.PoolGateway{Namespace: "shop", Name: g})
	}
	w.Pools = append(w.Pools, Pool{EnforcerPool: pool})
}

// route adds an HTTPRoute with the rule "checkout", which refers to the route's Middleware if filtered is true. A parent
// is the inside of a reference, such as "name: envoy". It accepts the route.
func (w *world) route(name string, filtered bool, parents ...string) {
	var refs, statuses []string
	for _, p := range parents {
		refs = append(refs, "{"+p+"}")
		statuses = append(statuses, `{parentRef: {`+p+`}, conditions: [{type: Accepted, status: "True"}]}`)
	}
	filter := ""
	if filtered {
		filter = "{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: sluice-" + name + "}}"
	}
	w.rawRoute(name, fmt.Sprintf(`spec: {parentRefs: [%s], rules: [{name: checkout, matches: [{method: GET}], backendRefs: [{name: app}], filters: [%s]}]},
		status: {parents: [%s]}`, strings.Join(refs, ", "), filter, strings.Join(statuses, ", ")))
}

func (w *world) rawRoute(name, fields string) {
	w.Routes[KindHTTPRoute] = with(w, w.Routes[KindHTTPRoute], RouteOf, fmt.Sprintf(`{kind: HTTPRoute, metadata: {namespace: shop, name: %s}, %s}`, name, fields))
}

// policy sets the only policy. A target is KIND/NAME or KIND/NAME/RULE.
func (w *world) policy(targets ...string) *v1alpha1.RateLimitPolicy {
	p := v1alpha1.RateLimitPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "p"}}
	p.Spec.Limits = []v1alpha1.Limit{{Name: "l"}}
	for _, t := range targets {
		parts := strings.Split(t, "/")
		var ref gatewayv1.LocalPolicyTargetReferenceWithSectionName
		ref.Kind = gatewayv1.Kind(parts[0])
		ref.Name = gatewayv1.ObjectName(parts[1])
		if len(parts) > 2 {
			ref.SectionName = new(gatewayv1.SectionName(parts[2]))
		}
		p.Spec.TargetRefs = append(p.Spec.TargetRefs, ref)
	}
	w.Policies = []v1alpha1.RateLimitPolicy{p}
	return &w.Policies[0]
}

// Ensure implements Writer.
func (w *world) Ensure(wanted *unstructured.Unstructured) (*Hook, Problem) {
	if h := w.hook(wanted.GetKind(), wanted.GetName()); h != nil && h.Spec == SpecOf(wanted) {
		return h, Problem{}
	}
	if w.readOnly {
		return nil, forbidden
	}
	text, err := wanted.MarshalJSON()
	if err != nil {
		w.Fatal(err)
	}
	w.Hooks[wanted.GetKind()] = with(w, w.Hooks[wanted.GetKind()], HookOf, string(text))
	return w.hook(wanted.GetKind(), wanted.GetName()), Problem{}
}

// EnsureCA implements Writer.
func (w *world) EnsureCA(_, certificates string) Problem {
	if w.readOnly {
		return forbidden
	}
	w.ca = certificates
	return Problem{}
}

func (w *world) hook(kind, name string) *Hook {
	return w.Hooks[kind].Items[types.NamespacedName{Namespace: "shop", Name: name}]
}

// Remove implements Writer.
func (w *world) Remove(h *Hook) Problem {
	if w.readOnly {
		return forbidden
	}
	delete(w.Hooks[h.Kind].Items, h.name())
	return Problem{}
}

func (w *world) plan() *Plan { return w.planner.Plan(&w.Cluster, w) }

// hookNames makes a plan, and returns the kinds and names of all hooks.
func (w *world) hookNames() (all []string) {
	w.plan()
	for _, hooks := range w.Hooks {
		for _, h := range hooks.Items {
			all = append(all, h.Kind+" "+h.Name)
		}
	}
	slices.Sort(all)
	return all
}

// ancestors makes a plan, and returns a line for each ancestor of the policy.
func (w *world) ancestors() string {
	var lines []string
	for _, a := range w.plan().Policies[types.NamespacedName{Namespace: "shop", Name: "p"}].Ancestors {
		state := "fine"
		switch {
		case !a.Accepted.none():
			state = "not accepted, " + a.Accepted.Reason + ": " + a.Accepted.Message
		case !a.Programmed.none():
			state = "not programmed, " + a.Programmed.Reason + ": " + a.Programmed.Message
		case a.Ambiguous != "":
			state = a.Ambiguous
		}
		lines = append(lines, a.Name+": "+state)
	}
	return strings.Join(lines, "\n")
}
