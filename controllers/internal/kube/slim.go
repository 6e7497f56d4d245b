package kube

import (
	"slices"
	"unique"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// slim makes a policy smaller for the cache. It removes the metadata that the manager does not read, and stores texts
// that many policies share only once. A write of the status does not change the removed fields in the API server.
func slim(p *v1alpha1.RateLimitPolicy) {
	p.ObjectMeta = identityOf(&p.ObjectMeta)
	intern(&p.Kind, &p.APIVersion, &p.Namespace)
	for i := range p.Spec.Limits {
		slimLimit(&p.Spec.Limits[i])
	}
	slimConditions(&p.Status.Conditions)
	for i := range p.Status.Ancestors {
		intern(&p.Status.Ancestors[i].ControllerName)
		slimConditions(&p.Status.Ancestors[i].Conditions)
	}
	for i := range p.Status.Limits {
		intern(&p.Status.Limits[i].Name, &p.Status.Limits[i].OverAdmission, &p.Status.Limits[i].RecordsReason, &p.Status.Limits[i].Counting)
	}
	if p.Status.Enforcers != nil {
		intern(&p.Status.Enforcers.Summary)
	}
}

func slimConditions(conditions *[]metav1.Condition) {
	*conditions = slices.Clone(*conditions) // without unused capacity
	for i := range *conditions {
		c := &(*conditions)[i]
		intern(&c.Type, &c.Reason, &c.Message)
		intern(&c.Status)
	}
}

func slimLimit(l *v1alpha1.Limit) {
	intern(&l.Name)
	intern(&l.Algorithm)
	intern(&l.Mode)
	intern(&l.Sharing)
	intern(&l.OnUnreachable)
	intern(&l.FirstBurst)
	intern(&l.Rate.Per)
	for _, expressions := range [][]v1alpha1.Expression{l.When, l.Key} {
		for i := range expressions {
			intern(&expressions[i])
		}
	}
	for i := range l.Overrides {
		if rate := l.Overrides[i].Rate; rate != nil {
			intern(&rate.Per)
		}
	}
}

// intern makes equal texts share their memory.
func intern[T ~string](texts ...*T) {
	for _, text := range texts {
		*text = unique.Make(*text).Value()
	}
}

// SlimConfigMap removes the data of ConfigMaps that are not part of a published document. The
// manager only needs to know when they change.
func SlimConfigMap(o any) (any, error) {
	if m, ok := o.(*corev1.ConfigMap); ok && m.Labels[v1alpha1.LabelPool] == "" {
		m.Data = nil
		m.BinaryData = nil
		m.ManagedFields = nil
	}
	return o, nil
}
