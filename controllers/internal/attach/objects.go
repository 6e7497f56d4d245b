package attach

import (
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/format/hook"
)

// The functions that read objects keep only what a plan reads. That saves memory, and most updates of an object
// leave the result unchanged, so they start no new plan.

// Class is a GatewayClass.
type Class struct {
	Controller string
	EnvoyProxy types.NamespacedName // in its parametersRef; zero without one
}

// ClassOf reads a GatewayClass.
func ClassOf(u *unstructured.Unstructured) (*Class, error) {
	var full gatewayv1.GatewayClass
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &full); err != nil {
		return nil, err
	}
	c := &Class{Controller: string(full.Spec.ControllerName)}
	if ref := full.Spec.ParametersRef; ref != nil && string(ref.Group) == hook.EnvoyPatchPolicyKind.Group && ref.Kind == "EnvoyProxy" {
		c.EnvoyProxy = types.NamespacedName{Namespace: string(ptr.Deref(ref.Namespace, metav1.NamespaceDefault)), Name: ref.Name}
	}
	return c, nil
}

// EnvoyProxy has the settings of a class of Envoy Gateway.
type EnvoyProxy struct{ MergeGateways bool }

// EnvoyProxyOf reads an EnvoyProxy.
func EnvoyProxyOf(u *unstructured.Unstructured) (*EnvoyProxy, error) {
	merges, _, err := unstructured.NestedBool(u.Object, "spec", "mergeGateways")
	return &EnvoyProxy{merges}, err
}

// GatewayOf reads a Gateway: its class, its addresses, its listeners, and which of them are not programmed.
func GatewayOf(u *unstructured.Unstructured) (*gatewayv1.Gateway, error) {
	var full gatewayv1.Gateway
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &full); err != nil {
		return nil, err
	}
	g := &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{
		Namespace: full.Namespace, Name: full.Name, UID: full.UID, Labels: full.Labels, CreationTimestamp: full.CreationTimestamp,
	}}
	g.Spec.GatewayClassName = full.Spec.GatewayClassName
	if infrastructure := full.Spec.Infrastructure; infrastructure != nil { // Istio gives its pods the labels of both
		for key, value := range infrastructure.Labels {
			metav1.SetMetaDataLabel(&g.ObjectMeta, string(key), string(value))
		}
	}
	g.Spec.TLS = full.Spec.TLS
	g.Spec.Addresses = full.Spec.Addresses
	for _, l := range full.Spec.Listeners {
		g.Spec.Listeners = append(g.Spec.Listeners, gatewayv1.Listener{Name: l.Name, Port: l.Port, Protocol: l.Protocol, Hostname: l.Hostname})
	}
	g.Status.Addresses = full.Status.Addresses[:min(1, len(full.Status.Addresses))]
	g.Status.AttachedListenerSets = full.Status.AttachedListenerSets
	for _, l := range full.Status.Listeners {
		g.Status.Listeners = appendRejected(g.Status.Listeners, l.Name, l.Conditions)
	}
	return g, nil
}

// appendRejected appends the status of a listener if it is not programmed.
func appendRejected(all []gatewayv1.ListenerStatus, name gatewayv1.SectionName, conditions []metav1.Condition) []gatewayv1.ListenerStatus {
	const programmed = string(gatewayv1.ListenerConditionProgrammed)
	if !meta.IsStatusConditionFalse(conditions, programmed) {
		return all
	}
	return append(all, gatewayv1.ListenerStatus{Name: name, Conditions: []metav1.Condition{{Type: programmed, Status: metav1.ConditionFalse}}})
}

// Hook is an EnvoyPatchPolicy, an EnvoyFilter or a Middleware.
type Hook struct {
	Key
	UID        types.UID
	Generation int64
	Owner      Key       // the Gateway, or the route of a Middleware that is stored with one; zero without one
	OwnerUID   types.UID // of Owner
	Spec       string    // in JSON; "" unless Ours

	// Labeled means that the object has the manager's label. Ours means that the manager has created it.
	Labeled, Ours bool

	// TargetKind is the kind that an EnvoyPatchPolicy targets. Conditions are those that Envoy Gateway has written about that
	// kind, for this generation.
	TargetKind string
	Conditions []metav1.Condition

	// Chain has the Middlewares that a Middleware consists of, and Changes what it does to a request itself.
	Chain   []Key
	Changes Changes
}

// The label of hooks. Its value is also the field manager that applies them.
const (
	LabelManagedBy = "app.kubernetes.io/managed-by"
	Manager        = "sluice-manager"
)

// HookOf reads a hook, or an object of a user with the same kind.
func HookOf(u *unstructured.Unstructured) (*Hook, error) {
	h := &Hook{
		Key: Key{u.GetKind(), u.GetNamespace(), u.GetName()}, UID: u.GetUID(), Generation: u.GetGeneration(),
		Labeled: u.GetLabels()[LabelManagedBy] == Manager,
	}
	for _, o := range u.GetOwnerReferences() {
		if owner := (Key{o.Kind, h.Namespace, o.Name}); slices.Contains(hookNames(owner), h.Name) {
			h.Owner = owner
			h.OwnerUID = o.UID
		}
	}
	// The label alone proves nothing, because a user's copy of a hook has it too.
	h.Ours = h.Labeled && (h.Owner != Key{} || u.GetAnnotations()[hook.NameAnnotation] == h.Name) || slices.ContainsFunc(u.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
		return f.Manager == Manager && f.Operation == metav1.ManagedFieldsOperationApply
	})
	if h.Ours {
		h.Spec = SpecOf(u)
	}
	if spec, _ := u.Object["spec"].(map[string]any); h.Kind == hook.MiddlewareKind.Kind {
		h.readMiddleware(spec)
	}
	return h, h.readStatus(u)
}

// SpecOf returns the spec of an object in JSON, with ordered keys.
func SpecOf(u *unstructured.Unstructured) string {
	text, _ := json.Marshal(u.Object["spec"]) // an unstructured object has only the types of JSON
	return string(text)
}

// hookNames returns the names that the hooks of an object can have.
func hookNames(owner Key) []string {
	switch owner.Kind {
	case KindGateway:
		return []string{hook.Name(owner.Name), hook.PatchName(owner.Name)}
	case KindHTTPRoute, KindGRPCRoute:
		return []string{hook.MiddlewareName(owner.Kind, owner.Name)}
	}
	return nil
}

func (h *Hook) readStatus(u *unstructured.Unstructured) error {
	fields, _ := u.Object["status"].(map[string]any)
	var status gatewayv1.PolicyStatus
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &status); err != nil {
		return err
	}
	h.TargetKind, _, _ = unstructured.NestedString(u.Object, "spec", "targetRef", "kind")
	isStale := func(c metav1.Condition) bool { return c.ObservedGeneration != h.Generation }
	for _, a := range status.Ancestors {
		// A class with mergeGateways rejects the patches of all Gateways, also of those in other classes.
		if string(ptr.Deref(a.AncestorRef.Kind, KindGateway)) == h.TargetKind {
			h.Conditions = append(h.Conditions, slices.DeleteFunc(a.Conditions, isStale)...)
		}
	}
	return nil
}
