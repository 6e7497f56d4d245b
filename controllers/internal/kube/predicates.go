package kube

import (
	"maps"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// PoolField indexes policies by the name of their pool.
const PoolField = "spec.poolRef.name"

// SpecChanges selects updates with a new generation, with another object of the same name, or with the limits of an outline.
// It also selects a wiped status, which a quiet object would otherwise keep.
var SpecChanges = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return e.ObjectOld.GetGeneration() != e.ObjectNew.GetGeneration() || e.ObjectOld.GetUID() != e.ObjectNew.GetUID() ||
		IsOutline(e.ObjectOld) != IsOutline(e.ObjectNew) || observedGeneration(e.ObjectNew) < observedGeneration(e.ObjectOld)
}}

func observedGeneration(o client.Object) int64 {
	switch o := o.(type) {
	case *v1alpha1.RateLimitPolicy:
		return o.Status.ObservedGeneration
	case *v1alpha1.EnforcerPool:
		return o.Status.ObservedGeneration
	}
	return 0
}

// NotOnlyStatus selects updates that change more than the status. Kinds without a generation
// pass always.
var NotOnlyStatus = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return e.ObjectNew.GetGeneration() == 0 || e.ObjectOld.GetGeneration() != e.ObjectNew.GetGeneration() ||
		!maps.Equal(e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels())
}}

// InNamespace selects the objects of a namespace.
func InNamespace(namespace string) predicate.Predicate {
	return predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetNamespace() == namespace })
}
