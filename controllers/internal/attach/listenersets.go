package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// A plan treats the listeners of a ListenerSet as those of its Gateway, and its routes too.

// ListenerSet has further listeners for a Gateway.
type ListenerSet struct {
	Gateway  types.NamespacedName
	Labels   map[string]string
	Created  int64 // in Unix seconds
	Accepted bool  // by the Gateway's controller

	// Listeners have the names NAMESPACE/SET/LISTENER, as in Envoy Gateway. Rejected are those that are not programmed.
	Listeners []gatewayv1.Listener
	Rejected  []gatewayv1.ListenerStatus
}

// ListenerSetOf reads a ListenerSet.
func ListenerSetOf(u *unstructured.Unstructured) (*ListenerSet, error) {
	var full gatewayv1.ListenerSet
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &full); err != nil {
		return nil, err
	}
	parent := full.Spec.ParentRef
	prefix := gatewayv1.SectionName(full.Namespace + "/" + full.Name + "/")
	s := &ListenerSet{
		Gateway: types.NamespacedName{Namespace: cmp.Or(string(ptr.Deref(parent.Namespace, "")), full.Namespace), Name: string(parent.Name)},
		Labels:  full.Labels, Created: full.CreationTimestamp.Unix(), Accepted: meta.IsStatusConditionTrue(full.Status.Conditions, string(gatewayv1.ListenerSetConditionAccepted)),
	}
	for _, l := range full.Spec.Listeners {
		s.Listeners = append(s.Listeners, gatewayv1.Listener{Name: prefix + l.Name, Port: l.Port, Protocol: l.Protocol, Hostname: l.Hostname})
	}
	for _, l := range full.Status.Listeners {
		s.Rejected = appendRejected(s.Rejected, prefix+l.Name, l.Conditions)
	}
	return s, nil
}

// withListenersOfSets returns a Gateway with the listeners of the sets that it has accepted, the oldest first. It returns a problem
// if the Gateway has more sets than the manager can read.
func (p *pass) withListenersOfSets(from *gatewayv1.Gateway) (*gatewayv1.Gateway, Problem) {
	gateway := types.NamespacedName{Namespace: from.Namespace, Name: from.Name}
	var sets []*ListenerSet
	for _, name := range sortedNames(p.ListenerSets.Items) {
		if s := p.ListenerSets.Items[name]; s.Gateway == gateway && s.Accepted {
			sets = append(sets, s)
		}
	}
	slices.SortStableFunc(sets, func(a, b *ListenerSet) int { return cmp.Compare(a.Created, b.Created) })
	g := from.DeepCopy()
	for _, s := range sets {
		g.Spec.Listeners = append(g.Spec.Listeners, s.Listeners...)
		g.Status.Listeners = append(g.Status.Listeners, s.Rejected...)
	}
	if attached := int(ptr.Deref(g.Status.AttachedListenerSets, 0)); attached > len(sets) {
		why := cmp.Or(p.ListenerSets.Problem, Problem{v1alpha1.ReasonReconciling, "wait until their status says Accepted"})
		return g, Problem{why.Reason, fmt.Sprintf("the hook lacks the listeners of %d of the ListenerSets of %s: %s", attached-len(sets), gatewayKey(gateway), why.Message)}
	}
	return g, Problem{}
}

// withListenerSets returns a route whose parents include the Gateways of its ListenerSets.
func (p *pass) withListenerSets(from *Route) *Route {
	if len(from.Sets) == 0 {
		return from
	}
	r := *from
	r.Parents, r.Sections = slices.Clone(r.Parents), maps.Clone(r.Sections)
	for _, ref := range r.Sets {
		s := p.ListenerSets.Items[ref.Name]
		if s == nil {
			continue
		}
		r.Parents = append(r.Parents, s.Gateway)
		for _, l := range s.Listeners {
			if ref.Accepted && (ref.Section == "" || string(l.Name) == ref.Name.String()+"/"+ref.Section) {
				r.Sections[s.Gateway] = append(slices.Clip(r.Sections[s.Gateway]), string(l.Name))
			}
		}
	}
	r.orderParents()
	return &r
}
