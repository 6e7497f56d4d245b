package integration

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// gatewayWorld has a manager with the rights of config/rbac, and one fake enforcer. The tests play the controllers of
// the Gateways. The namespace edge has the Gateways, and shop has the routes.
type gatewayWorld struct {
	*world
	edge   string
	epool  *v1alpha1.EnforcerPool
	user   *rest.Config
	crds   []*unstructured.Unstructured
	writes *atomic.Int64 // requests of the manager to change an object of another product
}

func newGatewayWorld(t *testing.T) *gatewayWorld {
	t.Helper()
	w := &gatewayWorld{world: newEmptyWorld(t), writes: &atomic.Int64{}}
	w.edge = w.createNamespace("edge")
	w.epool = w.createPool("default")
	w.enforcers = []*fakeEnforcer{startFake(w.world, "sluice-0")}
	w.user = w.managerUser()
	w.user.Wrap(func(next http.RoundTripper) http.RoundTripper { return writeCounter{next, w.writes} })
	w.Cleanup(w.removeCRDs)
	return w
}

type writeCounter struct {
	next   http.RoundTripper
	writes *atomic.Int64
}

func (c writeCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	groups := []string{gatewayv1.GroupName, hook.EnvoyPatchPolicyKind.Group, hook.EnvoyFilterKind.Group, hook.MiddlewareKind.Group}
	if r.Method != http.MethodGet && slices.ContainsFunc(groups, func(group string) bool { return strings.HasPrefix(r.URL.Path, "/apis/"+group+"/") }) {
		c.writes.Add(1)
	}
	return c.next.RoundTrip(r)
}

func (w *gatewayWorld) start() {
	w.Helper()
	source, err := discovery.Static(v1alpha1.AdminPort, []string{w.enforcers[0].address})
	w.must(err)
	w.startManagerAs(w.user, false, controllers.Options{Discover: func(string, string) discovery.Source { return source }})
}

// parse reads an object. EDGE and SHOP stand for the namespaces.
func (w *gatewayWorld) parse(text string, args ...any) *unstructured.Unstructured {
	w.Helper()
	u := &unstructured.Unstructured{}
	w.must(yaml.Unmarshal([]byte(strings.NewReplacer("EDGE", w.edge, "SHOP", w.shop).Replace(fmt.Sprintf(text, args...))), u))
	return u
}

// add creates an object, as soon as the API server knows its kind.
func (w *gatewayWorld) add(text string, args ...any) *unstructured.Unstructured {
	w.Helper()
	u := w.parse(text, args...)
	wait.For(w, "create "+u.GetKind(), func() error { return w.client.Create(w.Context(), u) })
	return u
}

// installCRDs installs the real CRDs of the Gateway API, and CRDs without a schema for hooks. hack/schemas checks hooks
// against the real ones.
func (w *gatewayWorld) installCRDs() {
	w.Helper()
	module, err := exec.CommandContext(w.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	w.must(err)
	for _, resource := range []string{"gatewayclasses", "gateways", "httproutes", "grpcroutes"} {
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard", gatewayv1.GroupName+"_"+resource+".yaml"))
		w.must(err)
		w.crds = append(w.crds, w.add("%s", text))
	}
	for resource, kind := range map[string]schema.GroupVersionKind{
		"envoypatchpolicies": hook.EnvoyPatchPolicyKind, "envoyfilters": hook.EnvoyFilterKind, "middlewares": hook.MiddlewareKind,
		"securitypolicies": hook.EnvoyPatchPolicyKind.GroupVersion().WithKind("SecurityPolicy"),
	} {
		w.crds = append(w.crds, w.add(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %s.%s}, spec: {
			group: %[2]s, scope: Namespaced, names: {plural: %[1]s, kind: %[3]s}, versions: [{name: %s, served: true, storage: true, subresources: {status: {}},
			schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`, resource, kind.Group, kind.Kind, kind.Version))
	}
}

func (w *gatewayWorld) removeCRDs() {
	for _, crd := range w.crds {
		w.must(client.IgnoreNotFound(w.client.Delete(context.Background(), crd)))
	}
	w.crds = nil
}

// allowHooks creates the objects of config/rbac/hooks.yaml and config/gateways for a namespace.
func (w *gatewayWorld) allowHooks(namespace string) {
	w.Helper()
	role := &rbacv1.ClusterRole{}
	binding := &rbacv1.RoleBinding{}
	for path, into := range map[string]any{"rbac/hooks.yaml": role, "gateways/binding.yaml": binding} {
		text, err := os.ReadFile("../../config/" + path)
		w.must(err)
		w.must(yaml.UnmarshalStrict(text, into))
	}
	w.must(client.IgnoreAlreadyExists(w.client.Create(w.Context(), role)))
	binding.Namespace = namespace
	binding.Subjects = []rbacv1.Subject{{Kind: "User", APIGroup: rbacv1.GroupName, Name: "manager-of-" + w.operator}}
	w.create(binding)
}

// gateway creates a Gateway with a class of the same name.
func (w *gatewayWorld) gateway(name, controller string) *unstructured.Unstructured {
	w.Helper()
	w.add(`{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: %s}}`, name, controller)
	return w.add(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: EDGE, name: %s},
		spec: {gatewayClassName: %[1]s, listeners: [{name: http, port: 80, protocol: HTTP}]}}`, name)
}

// route creates a route with the rule "checkout", which its Gateway accepts.
func (w *gatewayWorld) route(kind, name, gateway string) *unstructured.Unstructured {
	w.Helper()
	r := w.add(`{apiVersion: gateway.networking.k8s.io/v1, kind: %s, metadata: {namespace: SHOP, name: %s},
		spec: {parentRefs: [{namespace: EDGE, name: %s}], rules: [{name: checkout, backendRefs: [{name: cart, port: 80}]}]}}`, kind, name, gateway)
	w.setStatus(r, `{parents: [{parentRef: {namespace: EDGE, name: %s}, controllerName: example.com/test, conditions: [
		{type: Accepted, status: "True", reason: Accepted, message: "", lastTransitionTime: "2026-01-01T00:00:00Z"}]}]}`, gateway)
	return r
}

func (w *gatewayWorld) setStatus(o *unstructured.Unstructured, text string, args ...any) {
	w.Helper()
	patch, err := w.parse("{kind: "+o.GetKind()+", status: "+text+"}", args...).MarshalJSON()
	w.must(err)
	w.must(w.client.Status().Patch(w.Context(), o, client.RawPatch(types.MergePatchType, patch)))
}

// judge writes a condition of an EnvoyPatchPolicy, as Envoy Gateway does.
func (w *gatewayWorld) judge(patch *unstructured.Unstructured, kind string, status metav1.ConditionStatus, reason, message string) {
	w.Helper()
	w.setStatus(patch, `{ancestors: [{ancestorRef: {kind: Gateway, name: x}, conditions: [{type: %s, status: %q, reason: %s, message: %q, observedGeneration: %d}]}]}`,
		kind, status, reason, message, patch.GetGeneration())
}

func (w *gatewayWorld) setGateways(names ...string) {
	w.Helper()
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Gateways = nil
		for _, name := range names {
			s.Gateways = append(s.Gateways, v1alpha1.PoolGateway{Namespace: w.edge, Name: name})
		}
	})
}

// attach creates a policy in shop with the name of its target.
func (w *gatewayWorld) attach(kind, name string) *v1alpha1.RateLimitPolicy {
	w.Helper()
	p := w.newPolicy(w.shop, name, "", byKey)
	p.Spec.TargetRefs = []gatewayv1.LocalPolicyTargetReferenceWithSectionName{{LocalPolicyTargetReference: gatewayv1.LocalPolicyTargetReference{
		Group: gatewayv1.GroupName, Kind: gatewayv1.Kind(kind), Name: gatewayv1.ObjectName(name),
	}}}
	w.create(p)
	return p
}

// awaitHook waits until an object contains a text.
func (w *gatewayWorld) awaitHook(kind schema.GroupVersionKind, namespace, name, text string) *unstructured.Unstructured {
	w.Helper()
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(kind)
	wait.For(w, fmt.Sprintf("%s %s has %s", kind.Kind, name, text), func() error {
		if err := w.client.Get(w.Context(), client.ObjectKey{Namespace: namespace, Name: name}, u); err != nil {
			return err
		}
		if !strings.Contains(fmt.Sprint(u.Object["spec"]), text) {
			return fmt.Errorf("its spec is %v", u.Object["spec"])
		}
		return nil
	})
	return u
}

func (w *gatewayWorld) awaitDeleted(o *unstructured.Unstructured) {
	w.Helper()
	wait.For(w, o.GetKind()+" "+o.GetName()+" is deleted", func() error {
		if err := w.client.Get(w.Context(), client.ObjectKeyFromObject(o), o.DeepCopy()); !apierrors.IsNotFound(err) {
			return fmt.Errorf("reading it gives the error %w", err)
		}
		return nil
	})
}

// awaitAncestor waits until the only ancestor of a policy has a condition with a reason.
func (w *gatewayWorld) awaitAncestor(p *v1alpha1.RateLimitPolicy, condition, reason string) {
	w.Helper()
	wait.For(w, fmt.Sprintf("the ancestor of %s has %s with the reason %s", p.Name, condition, reason), func() error {
		w.read(p)
		if all := p.Status.Ancestors; len(all) == 1 {
			if c := meta.FindStatusCondition(all[0].Conditions, condition); c != nil && c.Reason == reason && c.ObservedGeneration == p.Generation {
				return nil
			}
		}
		return fmt.Errorf("generation %d has %+v", p.Generation, p.Status.Ancestors)
	})
}

// unchanged returns a function that fails if one of some objects has been written.
func (w *gatewayWorld) unchanged(objects ...*unstructured.Unstructured) func() {
	return func() {
		w.Helper()
		for _, before := range objects {
			now := before.DeepCopy()
			w.read(now)
			if now.GetResourceVersion() != before.GetResourceVersion() {
				w.Errorf("%s %s has changed to %v", now.GetKind(), now.GetName(), now.Object)
			}
		}
	}
}
