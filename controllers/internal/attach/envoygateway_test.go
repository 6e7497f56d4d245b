package attach

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

func (w *world) patch() *Hook        { return w.hook("EnvoyPatchPolicy", "sluice.filter-envoy") }
func (w *world) confirmation() *Hook { return w.hook("EnvoyPatchPolicy", "sluice-envoy") }

// programmed makes a plan, and returns the problem of the Gateway envoy.
func (w *world) programmed() Problem { return w.plan().Pools["default"].Gateways[0].Programmed }

// applyAll acts as an Envoy Gateway that finds all listeners but some, and returns the problem of the Gateway afterwards.
func (w *world) applyAll(missing ...string) Problem {
	w.plan()
	w.patch().Conditions = []metav1.Condition{{
		Type: "Programmed", Status: "False", Reason: "ResourceNotFound",
		Message: "Unable to find xds resources: " + hook.ListenerType + "/" + strings.Join(append(missing, "udp-443"), ","+hook.ListenerType+"/"),
	}}
	w.plan()
	w.confirmation().Conditions = []metav1.Condition{{Type: "Programmed", Status: "True"}}
	return w.programmed()
}

// mergeGateways gives the class of the Gateway envoy an EnvoyProxy.
func (w *world) mergeGateways(on bool) {
	w.Classes = with(w, w.Classes, ClassOf, `{kind: GatewayClass, metadata: {name: envoy}, spec: {controllerName: gateway.envoyproxy.io/x,
		parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, namespace: proxies, name: shared}}}`)
	w.EnvoyProxies = with(w, w.EnvoyProxies, EnvoyProxyOf, fmt.Sprintf(`{kind: EnvoyProxy, metadata: {namespace: proxies, name: shared}, spec: {mergeGateways: %t}}`, on))
}

func TestTheStatusOfAnEnvoyPatchPolicy(t *testing.T) {
	ancestor := func(kind, condition, status, reason string, generation int) string {
		return fmt.Sprintf(`{ancestorRef: {kind: %s}, conditions: [{type: %s, status: %q, reason: %s, observedGeneration: %d}]}`, kind, condition, status, reason, generation)
	}
	ofOtherClass, applied := ancestor("GatewayClass", "Accepted", "False", "Invalid", 2), ancestor("Gateway", "Programmed", "True", "Programmed", 2)
	for ancestors, want := range map[string]string{
		"":                            v1alpha1.ReasonReconciling,
		applied:                       "",
		ofOtherClass:                  v1alpha1.ReasonReconciling,
		ofOtherClass + ", " + applied: "",
		ancestor("Gateway", "Programmed", "True", "Programmed", 1): v1alpha1.ReasonReconciling,
		ancestor("Gateway", "Accepted", "False", "Disabled", 2):    v1alpha1.ReasonPatchDisabled,
		ancestor("Gateway", "Programmed", "False", "Invalid", 2):   v1alpha1.ReasonPatchRejected,
	} {
		text := `{kind: EnvoyPatchPolicy, metadata: {generation: 2}, spec: {targetRef: {kind: Gateway}}, status: {ancestors: [` + ancestors + `]}}`
		for _, h := range with(newWorld(t), Objects[Hook]{}, HookOf, text).Items {
			if got := verdict(h); got.Reason != want {
				t.Errorf("%s: %v, want the reason %q", ancestors, got, want)
			}
		}
	}
}

// Envoy Gateway does not watch patches while they are off, so it writes no status.
func TestTheFirstAttemptNamesTheSettingForPatches(t *testing.T) {
	if got := newWorld(t).programmed(); !strings.Contains(got.Message, "enableEnvoyPatchPolicy") {
		t.Errorf("the Gateway has %v", got)
	}
}

func TestOnlyTheListenersThatExistAreConfirmed(t *testing.T) {
	w := newWorld(t)
	if got := w.applyAll("tcp-80", "tcp-443", "shop/envoy/https-quic"); !got.none() {
		t.Errorf("the Gateway has %v", got)
	}
	if spec := w.confirmation().Spec; strings.Count(spec, hook.ListenerType) != 2 || strings.Contains(spec, "tcp-") {
		t.Errorf("the confirmation is %s", spec)
	}
	if got := w.plan().Pools["default"].Gateways[0].Hook; !strings.Contains(got, "XDSNameSchemeV2") {
		t.Errorf("with names by listener, the hook is described as %q", got)
	}
	w.confirmation().Conditions = []metav1.Condition{{Type: "Programmed", Status: "False", Reason: "Invalid"}}
	if got := w.programmed(); got.Reason != v1alpha1.ReasonPatchRejected {
		t.Errorf("with a failed test, the Gateway has %v", got)
	}
	if got := w.applyAll("tcp-80", "shop/envoy/http"); got.Reason != v1alpha1.ReasonPatchRejected || !strings.Contains(got.Message, "port 80") {
		t.Errorf("with an unknown name, the Gateway has %v", got)
	}
}

func TestAStaleStatusDoesNotCount(t *testing.T) {
	for name, change := range map[string]func(*world){
		"the class merges its Gateways": func(w *world) { w.mergeGateways(true) },
		"the Gateway has another address": func(w *world) {
			w.Gateways.Items[types.NamespacedName{Namespace: "shop", Name: "envoy"}].Status.Addresses = []gatewayv1.GatewayStatusAddress{{Value: "192.0.2.1"}}
		},
	} {
		w := newWorld(t)
		w.applyAll()
		change(w)
		if got := w.programmed(); got.Reason != v1alpha1.ReasonReconciling {
			t.Errorf("%s: it has %v", name, got)
		}
		if got := w.applyAll(); !got.none() {
			t.Errorf("%s: with a new status, it has %v", name, got)
		}
	}
}

func TestTheHookFollowsMergeGateways(t *testing.T) {
	w := newWorld(t)
	w.policy("Gateway/envoy")
	for i, step := range []struct {
		change       func()
		target, warn string
	}{
		{func() { w.mergeGateways(false) }, KindGateway, ""},
		{func() { w.mergeGateways(true) }, kindGatewayClass, ""},
		{func() { w.EnvoyProxies = Objects[EnvoyProxy]{Problem: forbidden} }, kindGatewayClass, "mergeGateways, because no permission"},
		{func() { w.EnvoyProxies.Problem = Problem{}; w.mergeGateways(false) }, KindGateway, ""},
	} {
		step.change()
		warnings := w.warnings()
		if w.patch().TargetKind != step.target || !strings.Contains(warnings, step.warn) || step.warn == "" && warnings != "" {
			t.Errorf("step %d: the patch targets a %s, and the warnings are %q", i, w.patch().TargetKind, warnings)
		}
	}
}
