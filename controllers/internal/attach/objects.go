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

	"github.com/sluice-dev/sluice/internal/hook"
)

// The functions that read objects keep only what a plan reads. That saves memory, and most updates of an object
// leave the result unchanged, so they start no new plan.

// Class is a GatewayClass.
type Class struct{ Controller string }

// ClassOf reads a GatewayClass.
func ClassOf(u *unstructured.Unstructured) (*Class, error) {
	controller, _, err := unstructured.NestedString(u.Object, "spec", "controllerName")
	return &Class{controller}, err
}

// GatewayOf reads a Gateway: its class, its listeners, and which of them are not programmed.
func GatewayOf(u *unstructured.Unstructured) (*gatewayv1.Gateway, error) {
	var full gatewayv1.Gateway
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &full); err != nil {
		return nil, err
	}
	g := &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{Namespace: full.Namespace, Name: full.Name, UID: full.UID}}
	g.Spec.GatewayClassName = full.Spec.GatewayClassName
	for _, l := range full.Spec.Listeners {
		g.Spec.Listeners = append(g.Spec.Listeners, gatewayv1.Listener{Name: l.Name, Port: l.Port, Protocol: l.Protocol, Hostname: l.Hostname})
	}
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
	Owner      Key       // the Gateway, or the route of a Middleware from release 0.3; zero without one
	OwnerUID   types.UID // of Owner
	Spec       string    // in JSON; "" unless Ours

	// Labeled means that the object has the manager's label. Ours means that the manager has created it.
	Labeled, Ours bool

	// Conditions are those that Envoy Gateway has written for this generation.
	Conditions []metav1.Condition

	// Naming is that of the listeners in an EnvoyPatchPolicy.
	Naming hook.Naming

	// Merged means that Envoy Gateway runs all Gateways of the class in the same proxies.
	Merged bool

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
		Labeled: u.GetLabels()[LabelManagedBy] == Manager, Naming: hook.NamingOf(u),
	}
	for _, o := range u.GetOwnerReferences() {
		if owner := (Key{o.Kind, h.Namespace, o.Name}); slices.Contains(hookNames(owner), h.Name) {
			h.Owner, h.OwnerUID = owner, o.UID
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
		return []string{hook.Name(owner.Name), hook.HTTP3Name(owner.Name)}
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
	var merged []metav1.Condition
	for _, a := range status.Ancestors {
		current := slices.DeleteFunc(a.Conditions, func(c metav1.Condition) bool { return c.ObservedGeneration != h.Generation })
		if ptr.Deref(a.AncestorRef.Kind, "") == "GatewayClass" {
			merged = append(merged, current...)
		} else {
			h.Conditions = append(h.Conditions, current...)
		}
	}
	// Each class with mergeGateways rejects the patches of all Gateways, also of those in other classes.
	h.Merged = len(merged) > 0 && len(h.Conditions) == 0
	return nil
}
