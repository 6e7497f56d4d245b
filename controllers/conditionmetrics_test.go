package controllers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

func TestConditionMetrics(t *testing.T) {
	policy := func(name, pool, reason string) *v1alpha1.RateLimitPolicy {
		p := &v1alpha1.RateLimitPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}}
		p.Spec.PoolRef = v1alpha1.PoolReference{Name: pool}
		p.Status.Conditions = []metav1.Condition{{Type: "Accepted", Status: metav1.ConditionFalse, Reason: reason}}
		return p
	}
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: "default"}}
	pool.Status.Conditions = []metav1.Condition{{Type: "Ready", Status: metav1.ConditionTrue, Reason: "Ready"}}
	pool.Status.Counts = &v1alpha1.CountsStatus{LostAt: new(metav1.Now())}
	elsewhere := pool.DeepCopy()
	elsewhere.Namespace = "shop"
	elsewhere.Name = "misplaced"
	c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(pool, elsewhere,
		policy("a", "default", "Invalid"), policy("b", "", "Invalid"), policy("c", "gone", "PoolNotFound"), policy("d", "lost", "PoolNotFound")).Build()

	elected := make(chan struct{})
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(conditionMetrics{c, fixture.DefaultPool.Namespace, elected})
	samples := func() (all []string) {
		w := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for line := range strings.Lines(w.Body.String()) {
			if !strings.HasPrefix(line, "#") {
				all = append(all, strings.TrimSpace(line))
			}
		}
		return all
	}
	if got := samples(); len(got) > 0 {
		t.Errorf("a manager that is not the leader exports %q", got)
	}
	close(elected)
	want := []string{
		`sluice_policy_conditions{condition="Accepted",pool="",reason="PoolNotFound",status="False"} 2`,
		`sluice_policy_conditions{condition="Accepted",pool="default",reason="Invalid",status="False"} 2`,
		`sluice_pool_conditions{condition="Ready",pool="default",reason="Ready",status="True"} 1`,
		`sluice_pool_counts_lost{pool="default"} 1`,
	}
	if diff := cmp.Diff(want, samples()); diff != "" {
		t.Errorf("samples (-want +got):\n%s", diff)
	}
}
