package attach

import (
	"encoding/json"
	"reflect"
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

// The functions of this file keep only what a plan reads. That saves memory, and most updates of an object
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
	const programmed = string(gatewayv1.ListenerConditionProgrammed)
	for _, l := range full.Status.Listeners {
		if meta.IsStatusConditionFalse(l.Conditions, programmed) {
			conditions := []metav1.Condition{{Type: programmed, Status: metav1.ConditionFalse}}
			g.Status.Listeners = append(g.Status.Listeners, gatewayv1.ListenerStatus{Name: l.Name, Conditions: conditions})
		}
	}
	return g, nil
}

// Route is an HTTPRoute or a GRPCRoute.
type Route struct {
	Key
	UID       types.UID
	Hostnames []string
	Rules     []Rule

	// Parents are the Gateways in parentRefs, ordered by name. Attached are those of them that have accepted the route.
	Parents, Attached []types.NamespacedName

	// Sections has the sectionName of each reference to an attached Gateway, or "" for one to all its listeners.
	Sections map[types.NamespacedName][]string

	OtherParent string // kind of a parent that is no Gateway, or ""
	Rejection   string // why a Gateway has not accepted the route, or ""
}

// Rule is a rule of a route.
type Rule struct {
	Name        string
	Forwards    bool     // it has backends, unlike a redirect
	Middlewares []string // of Traefik, in its filters
}

// RouteOf reads an HTTPRoute or a GRPCRoute. The fields that it needs are the same in both.
func RouteOf(u *unstructured.Unstructured) (*Route, error) {
	var full gatewayv1.GRPCRoute // without the matches, whose types differ
	object := runtime.DeepCopyJSON(map[string]any{"spec": u.Object["spec"], "status": u.Object["status"]})
	rules, _, _ := unstructured.NestedFieldNoCopy(object, "spec", "rules")
	list, _ := rules.([]any)
	for _, rule := range list {
		if fields, ok := rule.(map[string]any); ok {
			delete(fields, "matches")
		}
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object, &full); err != nil {
		return nil, err
	}
	r := &Route{Key: Key{u.GetKind(), u.GetNamespace(), u.GetName()}, UID: u.GetUID(), Sections: map[types.NamespacedName][]string{}}
	for _, host := range full.Spec.Hostnames {
		r.Hostnames = append(r.Hostnames, string(host))
	}
	for _, rule := range full.Spec.Rules {
		r.Rules = append(r.Rules, ruleOf(rule))
	}
	for _, ref := range full.Spec.ParentRefs {
		r.addParent(r.complete(ref), full.Status.Parents)
	}
	slices.SortFunc(r.Parents, compareNames)
	r.Parents, r.Attached = slices.Compact(r.Parents), sortedNames(r.Sections)
	return r, nil
}

func ruleOf(from gatewayv1.GRPCRouteRule) Rule {
	rule := Rule{Name: string(ptr.Deref(from.Name, "")), Forwards: len(from.BackendRefs) > 0}
	for _, f := range from.Filters {
		if e := f.ExtensionRef; e != nil && string(e.Group) == hook.MiddlewareKind.Group && string(e.Kind) == hook.MiddlewareKind.Kind {
			rule.Middlewares = append(rule.Middlewares, string(e.Name))
		}
	}
	return rule
}

// addParent adds an entry of parentRefs. The status can still have entries for former parents, and those do not count.
func (r *Route) addParent(ref gatewayv1.ParentReference, statuses []gatewayv1.RouteParentStatus) {
	if *ref.Group != gatewayv1.GroupName || *ref.Kind != KindGateway {
		r.OtherParent = string(*ref.Kind)
		return
	}
	gateway := types.NamespacedName{Namespace: string(*ref.Namespace), Name: string(ref.Name)}
	r.Parents = append(r.Parents, gateway)
	for _, s := range statuses {
		accepted := meta.FindStatusCondition(s.Conditions, string(gatewayv1.RouteConditionAccepted))
		switch {
		case accepted == nil || !describes(r.complete(s.ParentRef), ref):
		case accepted.Status == metav1.ConditionTrue:
			r.Sections[gateway] = append(r.Sections[gateway], string(ptr.Deref(ref.SectionName, "")))
		default:
			r.Rejection = gatewayKey(gateway).String() + " says " + accepted.Reason + ": " + accepted.Message
		}
	}
}

// describes reports whether the reference in a status is about an entry of parentRefs. Some controllers leave out
// the port there, or add the listener.
func describes(status, spec gatewayv1.ParentReference) bool {
	if status.Port == nil || spec.Port == nil {
		status.Port, spec.Port = nil, nil
	}
	if status.SectionName == nil || spec.SectionName == nil {
		status.SectionName, spec.SectionName = nil, nil
	}
	return reflect.DeepEqual(status, spec)
}

// complete returns a reference with its defaults.
func (r *Route) complete(ref gatewayv1.ParentReference) gatewayv1.ParentReference {
	ref.Group = new(ptr.Deref(ref.Group, gatewayv1.GroupName))
	ref.Kind = new(ptr.Deref(ref.Kind, KindGateway))
	ref.Namespace = new(ptr.Deref(ref.Namespace, gatewayv1.Namespace(r.Namespace)))
	return ref
}

// Hook is an EnvoyPatchPolicy, an EnvoyFilter or a Middleware.
type Hook struct {
	Key
	UID        types.UID
	Generation int64
	Owner      Key       // the Gateway or the route; zero without one
	OwnerUID   types.UID // of Owner
	Spec       string    // in JSON

	// Labeled means that the object has the manager's label. Ours means that the manager has created it.
	Labeled, Ours bool

	// Conditions are those that Envoy Gateway has written for this generation.
	Conditions []metav1.Condition

	// Naming is that of the listeners in an EnvoyPatchPolicy.
	Naming hook.Naming

	// Merged means that Envoy Gateway runs all Gateways of the class in the same proxies.
	Merged bool
}

// The label of hooks. Its value is also the field manager that applies them.
const (
	LabelManagedBy = "app.kubernetes.io/managed-by"
	Manager        = "sluice-manager"
)

// HookOf reads a hook, or an object of a user with the name of one.
func HookOf(u *unstructured.Unstructured) (*Hook, error) {
	h := &Hook{
		Key: Key{u.GetKind(), u.GetNamespace(), u.GetName()}, UID: u.GetUID(), Generation: u.GetGeneration(),
		Spec: SpecOf(u), Labeled: u.GetLabels()[LabelManagedBy] == Manager, Naming: hook.NamingOf(u),
	}
	for _, o := range u.GetOwnerReferences() {
		if owner := (Key{o.Kind, h.Namespace, o.Name}); slices.Contains(hookNames(owner), h.Name) {
			h.Owner, h.OwnerUID = owner, o.UID
		}
	}
	// The label alone proves nothing, because a user's copy of a hook has it too.
	h.Ours = h.Labeled && h.Owner != Key{} || slices.ContainsFunc(u.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
		return f.Manager == Manager && f.Operation == metav1.ManagedFieldsOperationApply
	})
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
