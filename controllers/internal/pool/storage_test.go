package pool

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

func TestCountsStored(t *testing.T) {
	stores := &report.Storage{Counters: 7}
	full := &report.Storage{Problem: "no space left on device"}
	type enforcers map[string]*report.Storage
	for name, tc := range map[string]struct {
		enforcers enforcers
		want      string
	}{
		"every enforcer stores them": {enforcers{"a": stores, "b": stores}, "True Stored: 2 of 2 enforcers store their counts"},
		"a full volume":              {enforcers{"a": stores, "b": full}, "False NotStored: 1 of 2 enforcers store their counts; b cannot store them: no space left on device"},
		"lost counts":                {enforcers{"a": {Problem: "a file was damaged", Lost: true}}, "False NotStored: 0 of 1 enforcers store their counts; a may have lost counts: a file was damaged"},
		"an enforcer without volume": {enforcers{"a": nil, "b": stores}, "False NotStored: 1 of 2 enforcers store their counts; a does not store them"},
		"no enforcer":                {nil, "False NoEnforcers: the pool has no ready enforcer"},
	} {
		t.Run(name, func(t *testing.T) {
			var members []discovery.Endpoint
			responses := map[string]observe.Response{}
			for _, node := range []string{"a", "b"} {
				if storage, ok := tc.enforcers[node]; ok {
					members = append(members, discovery.Endpoint{Name: node, Ready: true})
					responses[node] = responseWith(&report.State{Node: node, Storage: storage})
				}
			}
			o, _ := observe.NewTracker().Observe(fixture.Day, members, responses)
			pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}}}
			pool.Generation = 4
			pool.Status = poolStatus(pool, poolFacts{Enforcers: o.Enforcers}, fixture.Day)
			if got := fixture.ConditionText(t, pool.Status.Conditions, v1alpha1.ConditionCountsStored); got != tc.want {
				t.Errorf("the condition is %q, want %q", got, tc.want)
			}
			// A new manager keeps the condition until it has asked the enforcers.
			pool.Status = poolStatus(pool, poolFacts{unobserved: true}, fixture.Day)
			if got := fixture.ConditionText(t, pool.Status.Conditions, v1alpha1.ConditionCountsStored); got != tc.want {
				t.Errorf("with a new manager it is %q, want %q", got, tc.want)
			}
			pool.Spec.Storage = nil
			if s := poolStatus(pool, poolFacts{Enforcers: o.Enforcers}, fixture.Day); meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionCountsStored) != nil {
				t.Error("a pool without storage has the condition")
			}
		})
	}
}
