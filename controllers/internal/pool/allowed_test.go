package pool

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestRejection(t *testing.T) {
	payments := &metav1.LabelSelector{MatchLabels: map[string]string{"team": "payments"}}
	const advice = ": name another pool in spec.poolRef, or ask its administrator to change spec.allowedNamespaces"
	tests := map[string]struct {
		allowed *v1alpha1.AllowedNamespaces
		labels  map[string]string
		own     bool // the policy is in the pool's namespace
		want    string
	}{
		"all namespaces by default":         {},
		"all namespaces":                    {allowed: &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromAll}},
		"the pool's own namespace":          {allowed: &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromSame}, own: true},
		"another namespace":                 {allowed: &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromSame}, want: "EnforcerPool default accepts only policies of namespace sluice-system" + advice},
		"a selected namespace":              {allowed: selected(payments), labels: map[string]string{"team": "payments", "env": "prod"}},
		"a namespace with another label":    {allowed: selected(payments), labels: map[string]string{"team": "search"}, want: "EnforcerPool default accepts only policies of namespaces with the labels team=payments, which shop does not have" + advice},
		"a deleted namespace has no labels": {allowed: selected(payments), want: "EnforcerPool default accepts only policies of namespaces with the labels team=payments, which shop does not have" + advice},
		"an empty selector selects all":     {allowed: selected(&metav1.LabelSelector{})},
		"an invalid selector": {
			allowed: selected(&metav1.LabelSelector{MatchLabels: map[string]string{"a b": ""}}), labels: map[string]string{"a": ""},
			want: `EnforcerPool default has an invalid allowedNamespaces.selector (key: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]'))` + advice,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{AllowedNamespaces: tc.allowed}}
			pool.Namespace = fixture.DefaultPool.Namespace
			pool.Name = fixture.DefaultPool.Name
			namespace := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: "shop", Labels: tc.labels}}
			if tc.own {
				namespace.Name = pool.Namespace
			}
			if got := rejection(pool, namespace); got != tc.want {
				t.Errorf("got\n  %q, want\n  %q", got, tc.want)
			}
		})
	}
}

func selected(by *metav1.LabelSelector) *v1alpha1.AllowedNamespaces {
	return &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromSelector, Selector: by}
}
