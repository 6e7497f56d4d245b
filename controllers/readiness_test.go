package controllers

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

func TestDefaultPoolCheck(t *testing.T) {
	available := []metav1.Condition{{Type: v1alpha1.ConditionAvailable, Status: metav1.ConditionTrue}}
	starting := v1alpha1.EnforcerPoolStatus{Workload: &v1alpha1.WorkloadStatus{}, Enforcers: &v1alpha1.EnforcerCount{}}
	for name, tc := range map[string]struct {
		pool    *v1alpha1.EnforcerPool // nil: it does not exist
		waiting bool                   // for the election
		want    bool
	}{
		"no pool":                                  {},
		"no pool, and another manager leads":       {waiting: true},
		"a new pool":                               {pool: &v1alpha1.EnforcerPool{}},
		"a new pool, and another manager leads":    {pool: &v1alpha1.EnforcerPool{}, waiting: true, want: true},
		"a pool before its Deployment":             {pool: &v1alpha1.EnforcerPool{Status: starting}},
		"a pool with an enforcer":                  {pool: &v1alpha1.EnforcerPool{Status: v1alpha1.EnforcerPoolStatus{Enforcers: &v1alpha1.EnforcerCount{Programmed: 1, Ready: 1}}}, want: true},
		"a pool with an enforcer without policies": {pool: &v1alpha1.EnforcerPool{Status: v1alpha1.EnforcerPoolStatus{Enforcers: &v1alpha1.EnforcerCount{Ready: 1}}}},
		"a pool with 0 replicas":                   {pool: &v1alpha1.EnforcerPool{Status: v1alpha1.EnforcerPoolStatus{Workload: &v1alpha1.WorkloadStatus{}, Conditions: available}}, want: true},
		"enforcers of the user":                    {pool: &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"}}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := fake.NewClientBuilder().WithScheme(kube.NewScheme())
			if tc.pool != nil {
				tc.pool.Namespace = "sluice-system"
				tc.pool.Name = v1alpha1.DefaultPool
				c.WithObjects(tc.pool)
			}
			elected := make(chan struct{})
			if !tc.waiting {
				close(elected)
			}
			if err := DefaultPoolCheck(c.Build(), "sluice-system", elected)(t.Context()); (err == nil) != tc.want {
				t.Errorf("the check returns %v, want success: %v", err, tc.want)
			}
		})
	}
}

// TestAManagerStaysReady checks that a manager that was ready stays so without enforcers.
func TestAManagerStaysReady(t *testing.T) {
	pool := &v1alpha1.EnforcerPool{Status: v1alpha1.EnforcerPoolStatus{Enforcers: &v1alpha1.EnforcerCount{Programmed: 1, Ready: 1}}}
	pool.Namespace = "sluice-system"
	pool.Name = v1alpha1.DefaultPool
	c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(pool).Build()
	elected := make(chan struct{})
	close(elected)
	check := DefaultPoolCheck(c, "sluice-system", elected)
	if err := check(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	if err := check(t.Context()); err != nil {
		t.Errorf("after the pool was deleted the check returns %v", err)
	}
}
