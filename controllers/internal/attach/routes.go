package attach

import (
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/policy"
)

// Route is an HTTPRoute or a GRPCRoute.
type Route struct {
	Key
	Created   int64 // in Unix seconds
	Labels    map[string]string
	Hostnames []string
	Rules     []Rule
	Matches   []policy.Match

	// Parents are the Gateways in parentRefs, ordered by name. Attached are those of them that have accepted the route.
	Parents, Attached []types.NamespacedName

	// Sections has the sectionName of each reference to an attached Gateway, or "" for one to all its listeners.
	Sections map[types.NamespacedName][]string

	// Ports is the same for the field port, with 0 for a reference without one.
	Ports map[types.NamespacedName][]gatewayv1.PortNumber

	Sets        []SetRef
	OtherParent string // kind of a parent that is neither a Gateway nor a ListenerSet, or ""
	Rejection   string // why a parent has not accepted the route, or ""
}

// SetRef is a ListenerSet in the parentRefs of a route.
type SetRef struct {
	Name     types.NamespacedName
	Section  string
	Accepted bool
}

// Rule is a rule of a route.
type Rule struct {
	Name                    string
	Forwards                bool // it has backends, unlike a redirect
	Filters, BackendFilters []Filter

	// These describe the filters for Envoy, including those of the backends. The names of headers are in lower case.
	SetHeaders              []string // of the request: set or added
	ReplacedResponseHeaders []string // set or removed

	// RouteFilters are the rule's own HTTPRouteFilters of Envoy Gateway.
	RouteFilters []types.NamespacedName
}

// RouteOf reads an HTTPRoute or a GRPCRoute. Apart from the matches, the fields that it needs are the same in both.
func RouteOf(u *unstructured.Unstructured) (*Route, error) {
	r := &Route{
		Key: Key{u.GetKind(), u.GetNamespace(), u.GetName()}, Labels: u.GetLabels(), Created: u.GetCreationTimestamp().Unix(),
		Sections: map[types.NamespacedName][]string{}, Ports: map[types.NamespacedName][]gatewayv1.PortNumber{},
	}
	object := runtime.DeepCopyJSON(map[string]any{"spec": u.Object["spec"], "status": u.Object["status"]})
	rules, _, _ := unstructured.NestedFieldNoCopy(object, "spec", "rules")
	list, _ := rules.([]any)
	for i, rule := range list {
		fields, _ := rule.(map[string]any)
		r.addMatches(i, fields)
		delete(fields, "matches")
	}
	var full gatewayv1.HTTPRoute
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object, &full); err != nil {
		return nil, err
	}
	for _, host := range full.Spec.Hostnames {
		r.Hostnames = append(r.Hostnames, string(host))
	}
	for _, from := range full.Spec.Rules {
		rule := Rule{Name: string(ptr.Deref(from.Name, "")), Forwards: len(from.BackendRefs) > 0, Filters: filtersOf(r.Namespace, from.Filters)}
		rule.addRouteFilters(r.Namespace, from.Filters)
		rule.addHeaderFilters(from.Filters)
		for _, b := range from.BackendRefs {
			rule.addHeaderFilters(b.Filters)
			rule.BackendFilters = append(rule.BackendFilters, filtersOf(string(ptr.Deref(b.Namespace, gatewayv1.Namespace(r.Namespace))), b.Filters)...)
		}
		r.Rules = append(r.Rules, rule)
	}
	for _, ref := range full.Spec.ParentRefs {
		r.addParent(r.complete(ref), full.Status.Parents)
	}
	r.orderParents()
	return r, nil
}

func (r *Rule) addRouteFilters(namespace string, filters []gatewayv1.HTTPRouteFilter) {
	for _, f := range filters {
		if ref := f.ExtensionRef; ref != nil && ref.Kind == KindHTTPRouteFilter {
			r.RouteFilters = append(r.RouteFilters, types.NamespacedName{Namespace: namespace, Name: string(ref.Name)})
		}
	}
}

func (r *Rule) addHeaderFilters(filters []gatewayv1.HTTPRouteFilter) {
	for _, f := range filters {
		if m := f.RequestHeaderModifier; m != nil {
			for _, h := range slices.Concat(m.Set, m.Add) {
				r.SetHeaders = append(r.SetHeaders, strings.ToLower(string(h.Name)))
			}
		}
		if m := f.ResponseHeaderModifier; m != nil {
			for _, h := range m.Set {
				r.ReplacedResponseHeaders = append(r.ReplacedResponseHeaders, strings.ToLower(string(h.Name)))
			}
			for _, name := range m.Remove {
				r.ReplacedResponseHeaders = append(r.ReplacedResponseHeaders, strings.ToLower(name))
			}
		}
	}
}

func (r *Route) orderParents() {
	slices.SortFunc(r.Parents, compareNames)
	r.Parents = slices.Compact(r.Parents)
	r.Attached = sortedNames(r.Sections)
}

// addMatches adds those of the rule with an index. A rule without any matches all requests.
func (r *Route) addMatches(index int, rule map[string]any) {
	matches, _ := rule["matches"].([]any)
	if len(matches) == 0 {
		r.Matches = append(r.Matches, policy.Match{Rule: index})
	}
	for _, item := range matches {
		fields, _ := item.(map[string]any)
		text := func(path ...string) string {
			value, _, _ := unstructured.NestedString(fields, path...)
			return value
		}
		m := policy.Match{Rule: index, Conditional: fields["headers"] != nil || fields["queryParams"] != nil || text("method") != ""}
		switch service, method := text("method", "service"), text("method", "method"); {
		case text("path", "type") == "RegularExpression", text("method", "type") == "RegularExpression", service == "" && method != "":
			m.Conditional = true
		case service != "":
			m.Path = "/" + service + "/" + method
			m.Exact = method != ""
		case text("path", "type") == "Exact":
			m.Path = text("path", "value")
			m.Exact = true
		case r.Kind == KindHTTPRoute:
			m.Path = "/" + strings.Trim(text("path", "value"), "/")
		}
		r.Matches = append(r.Matches, m)
	}
}

// addParent adds an entry of parentRefs. The status can still have entries for former parents, and those do not count.
func (r *Route) addParent(ref gatewayv1.ParentReference, statuses []gatewayv1.RouteParentStatus) {
	if *ref.Group != gatewayv1.GroupName || *ref.Kind != KindGateway && *ref.Kind != kindListenerSet {
		r.OtherParent = string(*ref.Kind)
		return
	}
	parent := Key{string(*ref.Kind), string(*ref.Namespace), string(ref.Name)}
	section := string(ptr.Deref(ref.SectionName, ""))
	isAccepted := false
	for _, s := range statuses {
		accepted := meta.FindStatusCondition(s.Conditions, string(gatewayv1.RouteConditionAccepted))
		switch {
		case accepted == nil || !describes(r.complete(s.ParentRef), ref):
		case accepted.Status == metav1.ConditionTrue:
			isAccepted = true
		default:
			r.Rejection = parent.String() + " says " + accepted.Reason + ": " + accepted.Message
		}
	}
	if parent.Kind == kindListenerSet {
		r.Sets = append(r.Sets, SetRef{parent.name(), section, isAccepted})
		return
	}
	r.Parents = append(r.Parents, parent.name())
	if isAccepted {
		r.Sections[parent.name()] = append(r.Sections[parent.name()], section)
		r.Ports[parent.name()] = append(r.Ports[parent.name()], ptr.Deref(ref.Port, 0))
	}
}

// describes reports whether the reference in a status is about an entry of parentRefs. Some controllers leave out
// the port there, or add the listener.
func describes(status, spec gatewayv1.ParentReference) bool {
	if status.Port == nil || spec.Port == nil {
		status.Port = nil
		spec.Port = nil
	}
	if status.SectionName == nil || spec.SectionName == nil {
		status.SectionName = nil
		spec.SectionName = nil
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
