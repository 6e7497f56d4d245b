package controllers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

func TestMetrics(t *testing.T) {
	b := poolcache.New()
	resultOf := func(reason string) poolcache.PolicyResult {
		return poolcache.PolicyResult{Outcome: assemble.Outcome{Reason: reason}}
	}
	b.SetResult("default", &poolcache.Result{Digest: "new", Policies: map[types.NamespacedName]poolcache.PolicyResult{
		{Name: "a"}: resultOf(v1alpha1.ReasonAccepted),
		{Name: "b"}: resultOf(v1alpha1.ReasonAccepted),
		{Name: "c"}: resultOf(v1alpha1.ReasonDomainConflict),
	}})
	b.SetResult("empty", &poolcache.Result{})
	b.SetObservation("default", &observe.Observation{Enforcers: []observe.Enforcer{
		{Name: "a", Digest: "new"}, {Name: "b", Digest: "old"}, {Name: "c", Digest: "new", Problem: "does not answer"},
	}})
	registry := prometheus.NewPedanticRegistry()
	if err := registry.Register(metrics{b}); err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	text := w.Body.String()
	for _, want := range []string{
		`sluice_pool_policies{pool="default",reason="Accepted"} 2`, `sluice_pool_policies{pool="default",reason="DomainConflict"} 1`,
		`sluice_pool_enforcers{pool="default",state="programmed"} 1`, `sluice_pool_enforcers{pool="default",state="lagging"} 1`,
		`sluice_pool_enforcers{pool="default",state="silent"} 1`, `sluice_manager_build_info{revision="`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the metrics have no %s:\n%s", want, text)
		}
	}
	if problems, err := promlint.New(strings.NewReader(text)).Lint(); err != nil || len(problems) > 0 {
		t.Errorf("%v, %v", problems, err)
	}
	b.Forget("default")
	w = httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if strings.Contains(w.Body.String(), "default") {
		t.Error("a deleted pool still has metrics")
	}
}
