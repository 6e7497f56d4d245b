package integration

import (
	"fmt"
	"slices"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const ready = v1alpha1.ConditionReady

// TestGateways follows one cluster from before the CRDs of the Gateway API to after them. It is one test, because
// the API server needs seconds to install them.
func TestGateways(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newGatewayWorld(t)
	w.setGateways("envoy", "istio", "traefik")
	cart := w.attach("HTTPRoute", "cart")
	w.startWithOldRole(cart)
	w.awaitPolicy(cart, ready, isFalse, "the cluster has no CRD httproutes.gateway.networking.k8s.io")

	w.installCRDs()
	w.awaitPolicy(cart, ready, isFalse, "HTTPRoute "+w.shop+"/cart does not exist")
	users := []*unstructured.Unstructured{
		w.gateway("envoy", "gateway.envoyproxy.io/gatewayclass-controller"), w.route("HTTPRoute", "cart", "envoy"),
		w.gateway("istio", "istio.io/gateway-controller"), w.route("GRPCRoute", "stock", "istio"),
		w.gateway("traefik", "traefik.io/gateway-controller"),
	}
	patch := w.checkEnvoyGateway(cart, users[0])
	w.checkSettings(cart)
	w.checkTraffic(cart)
	stock, filter := w.checkIstio()
	search, middleware := w.checkTraefik()
	w.awaitPool(w.epool, v1alpha1.ConditionGatewaysProgrammed, isTrue, "Programmed: 3 of 3 Gateways are programmed")
	w.checkEditsWriteNoHook(cart, stock, search)
	w.checkTLS()
	w.checkLeaving(cart, patch, filter, middleware)
	w.unchanged(users...)()

	w.removeCRDs()
	w.awaitPolicy(cart, ready, isFalse, "the cluster has no CRD httproutes.gateway.networking.k8s.io")
	w.change(cart, func(s *v1alpha1.RateLimitPolicySpec) { s.TargetRefs = nil })
	w.awaitReady(cart)
	if cart.Status.Ancestors != nil {
		t.Errorf("a policy without targets has the ancestors %v", cart.Status.Ancestors)
	}
}

// startWithOldRole starts the manager with the ClusterRole of a release without Gateways, and then upgrades the role.
func (w *gatewayWorld) startWithOldRole(attached *v1alpha1.RateLimitPolicy) {
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "manager-of-" + w.operator + "-sluice-manager"}}
	w.read(role)
	rules := role.Rules
	role.Rules = slices.DeleteFunc(slices.Clone(rules), func(r rbacv1.PolicyRule) bool {
		return !slices.Contains([]string{"", "sluice.dev", "events.k8s.io"}, r.APIGroups[0])
	})
	w.must(w.client.Update(w.Context(), role))
	w.start()
	w.awaitReady(w.policy(w.shop, "storefront", "", byKey))
	w.awaitPolicy(attached, ready, isFalse, "the manager may not list and watch httproutes")
	role.Rules = rules
	w.must(w.client.Update(w.Context(), role))
}

func (w *gatewayWorld) checkEnvoyGateway(p *v1alpha1.RateLimitPolicy, gateway *unstructured.Unstructured) *unstructured.Unstructured {
	command := fmt.Sprintf("kubectl create rolebinding sluice-hook-writer -n %s --clusterrole sluice-hook-writer --serviceaccount %s:sluice-manager", w.edge, w.operator)
	w.awaitPolicy(p, ready, isFalse, command)
	w.awaitPool(w.epool, v1alpha1.ConditionGatewaysProgrammed, isFalse, "Forbidden: the manager may not write envoypatchpolicies in namespace "+w.edge+": run "+command)

	w.allowHooks(w.edge)
	patch := w.awaitHook(hook.EnvoyPatchPolicyKind, w.edge, "sluice.filter-envoy", "sluice."+w.operator+".svc")
	if owners := patch.GetOwnerReferences(); len(owners) != 1 || owners[0].UID != gateway.GetUID() {
		w.Errorf("the hook has the owners %v, want the Gateway", owners)
	}
	w.awaitAncestor(p, v1alpha1.ConditionProgrammed, v1alpha1.ReasonReconciling)
	w.judge(patch, "Accepted", isFalse, "Disabled", "")
	w.awaitPolicy(p, ready, isFalse, "ignores")

	w.judge(patch, "Programmed", isFalse, "ResourceNotFound", "Unable to find xds resources: type.googleapis.com/envoy.config.listener.v3.Listener/"+w.edge+"/envoy/http")
	confirmation := w.awaitHook(hook.EnvoyPatchPolicyKind, w.edge, "sluice-envoy", "tcp-80")
	w.judge(confirmation, "Programmed", isTrue, "Programmed", "")
	w.awaitReady(p)
	return patch
}

// checkSettings adds and removes a SecurityPolicy that hides the key of a policy.
func (w *gatewayWorld) checkSettings(p *v1alpha1.RateLimitPolicy) {
	security := w.add(`{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: SecurityPolicy, metadata: {namespace: SHOP, name: keys},
		spec: {targetRefs: [{kind: HTTPRoute, name: cart}], apiKeyAuth: {sanitize: true, extractFrom: [{headers: [x-api-key]}]}}}`)
	w.awaitPolicy(p, v1alpha1.ConditionWarning, isTrue, "apiKeyAuth.sanitize")
	w.delete(security)
	wait.For(w, "the warning is gone", func() error {
		w.read(p)
		if meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionWarning) != nil {
			return fmt.Errorf("conditions %v", p.Status.Conditions)
		}
		return nil
	})
}

func (w *gatewayWorld) checkTraffic(p *v1alpha1.RateLimitPolicy) {
	w.awaitAncestor(p, v1alpha1.ConditionEnforced, v1alpha1.ReasonNoTraffic)
	w.enforcers[0].receive([]report.Traffic{{Gateway: w.edge + "/envoy", Kind: "HTTPRoute", Namespace: w.shop, Name: "cart"}},
		report.Unsupplied{Namespace: w.shop, Policy: "storefront", Message: "limit per-client reads jwt"})
	w.awaitAncestor(p, v1alpha1.ConditionEnforced, v1alpha1.ReasonEnforced)
	byDomain := w.newPolicy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(byDomain, v1alpha1.ConditionValuesMissing, isTrue, "limit per-client reads jwt")

	w.enforcers[0].restart()
	wait.For(w, "the manager has polled the new enforcer", func() error {
		w.read(byDomain)
		if meta.FindStatusCondition(byDomain.Status.Conditions, v1alpha1.ConditionValuesMissing) != nil {
			return fmt.Errorf("conditions %v", byDomain.Status.Conditions)
		}
		return nil
	})
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests++ })
	w.awaitAncestor(p, v1alpha1.ConditionEnforced, v1alpha1.ReasonEnforced)
}

func (w *gatewayWorld) checkIstio() (*v1alpha1.RateLimitPolicy, *unstructured.Unstructured) {
	p := w.attach("GRPCRoute", "stock")
	w.awaitReady(p)
	wait.For(w, "the enforcer knows all Gateways, and the route of Istio", func() error {
		gateways, routes := w.enforcers[0].attachments()
		if len(gateways) != 3 || len(routes) != 1 || routes[0].Name != "stock" || !slices.Equal(routes[0].Rules, []string{"checkout"}) {
			return fmt.Errorf("Gateways %q, routes %+v", gateways, routes)
		}
		return nil
	})
	filter := w.awaitHook(hook.EnvoyFilterKind, w.edge, "sluice-istio", "INSERT_BEFORE")
	w.must(w.client.Patch(w.Context(), filter, client.RawPatch(types.MergePatchType, []byte(`{"spec": {"configPatches": []}}`))))
	w.delete(w.awaitHook(hook.EnvoyFilterKind, w.edge, "sluice-istio", "INSERT_BEFORE"))
	return p, w.awaitHook(hook.EnvoyFilterKind, w.edge, "sluice-istio", "INSERT_BEFORE")
}

func (w *gatewayWorld) checkTraefik() (*v1alpha1.RateLimitPolicy, *unstructured.Unstructured) {
	w.allowHooks(w.shop)
	foreign := w.add(`{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {namespace: SHOP, name: sluice-search}, spec: {compress: {}}}`)
	route := w.route("HTTPRoute", "search", "traefik")
	p := w.attach("HTTPRoute", "search")
	w.awaitAncestor(p, v1alpha1.ConditionProgrammed, v1alpha1.ReasonHookConflict)
	w.unchanged(foreign)()

	w.delete(foreign)
	w.awaitPolicy(p, ready, isFalse, "- type: ExtensionRef\n  extensionRef: {group: traefik.io, kind: Middleware, name: sluice-search}")
	w.must(w.client.Patch(w.Context(), route, client.RawPatch(types.JSONPatchType, []byte(`[{"op": "add", "path": "/spec/rules/0/filters", "value": [
		{"type": "ExtensionRef", "extensionRef": {"group": "traefik.io", "kind": "Middleware", "name": "sluice-search"}}]}]`))))
	w.awaitReady(p)
	return p, w.awaitHook(hook.MiddlewareKind, w.shop, "sluice-search", "/v1/route/httproute/"+w.shop+"/search?gateway="+w.edge+"/traefik")
}

// checkEditsWriteNoHook edits policies 100 times, and restarts the manager in between.
func (w *gatewayWorld) checkEditsWriteNoHook(policies ...*v1alpha1.RateLimitPolicy) {
	before := w.writes.Load()
	for i := range 100 {
		w.change(policies[i%len(policies)], func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests++ })
		if i == 50 {
			w.stop()
			w.start()
		}
	}
	for _, p := range policies {
		w.awaitReady(p)
	}
	if writes := w.writes.Load() - before; writes != 0 || before == 0 {
		w.Errorf("the manager wrote %d hooks during the edits and %d before, want none and some", writes, before)
	}
	w.awaitAncestor(policies[0], v1alpha1.ConditionEnforced, v1alpha1.ReasonEnforced)
}

// checkTLS turns TLS on, and replaces the authority.
func (w *gatewayWorld) checkTLS() {
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.TLS = &v1alpha1.TLS{SecretName: "sluice-tls"} })
	for range 2 {
		authority := certtest.New(w.T)
		w.writeCertificate(authority, authority.Issue(w.serverName()))
		w.awaitHook(hook.EnvoyFilterKind, w.edge, "sluice-istio", string(authority.PEM))
	}
}

// checkLeaving removes a Gateway from the pool, and then the pool while no manager runs.
func (w *gatewayWorld) checkLeaving(p *v1alpha1.RateLimitPolicy, patch, filter, middleware *unstructured.Unstructured) {
	copied := w.add(`{apiVersion: networking.istio.io/v1alpha3, kind: EnvoyFilter, spec: {},
		metadata: {namespace: EDGE, name: mine, labels: {app.kubernetes.io/managed-by: sluice-manager}}}`)
	w.setGateways("istio", "traefik")
	w.awaitDeleted(patch)
	w.awaitAncestor(p, v1alpha1.ConditionAccepted, v1alpha1.ReasonGatewayNotInPool)

	w.stop()
	w.delete(w.epool)
	w.start()
	w.awaitDeleted(filter)
	idle := w.awaitHook(hook.MiddlewareKind, w.shop, middleware.GetName(), "headers:map")
	if _, calls, _ := unstructured.NestedMap(idle.Object, "spec", "forwardAuth"); calls || idle.GetUID() != middleware.GetUID() {
		w.Errorf("the referenced Middleware is %v, want the same object without forwardAuth", idle.Object)
	}
	w.unchanged(copied)()
	w.epool = w.createPool("default")
}
