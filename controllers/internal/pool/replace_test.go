package pool

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

// statefulSet returns a StatefulSet with three desired pods, and with these numbers of pods.
func statefulSet(replicas, updated, ready int32) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: "default-enforcers", Generation: 2},
		Spec:       appsv1.StatefulSetSpec{Replicas: new(int32(3))},
		Status:     appsv1.StatefulSetStatus{ObservedGeneration: 2, Replicas: replicas, UpdatedReplicas: updated, ReadyReplicas: ready},
	}
}

// The old workload is deleted when the new one is complete. If that is too early, counts are lost.
func TestAWorkloadIsComplete(t *testing.T) {
	changed, deleted := statefulSet(3, 3, 3), statefulSet(3, 3, 3)
	changed.Generation = 3
	deleted.DeletionTimestamp = &metav1.Time{Time: fixture.Day}
	for name, tc := range map[string]struct {
		workload *appsv1.StatefulSet
		want     bool
	}{
		"all enforcers are ready":     {statefulSet(3, 3, 3), true},
		"one is not ready":            {statefulSet(3, 3, 2), false},
		"one is missing":              {statefulSet(2, 2, 2), false},
		"one has the old spec":        {statefulSet(3, 2, 3), false},
		"the spec has just changed":   {changed, false},
		"somebody deletes it":         {deleted, false},
		"it has no pods yet":          {statefulSet(0, 0, 0), false},
		"a new one without any state": {&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Generation: 1}}, false},
	} {
		if got := stateOf(tc.workload).complete(); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
	if (*workloadState)(nil).complete() {
		t.Error("a workload that does not exist is complete")
	}
}

// While a workload replaces another one, the pool is available and rolls out.
func TestPoolStatusDuringAReplacement(t *testing.T) {
	old := deployment(3, 3, 3)
	for name, tc := range map[string]struct {
		state *workloadState
		want  []string
	}{
		"nothing exists": {nil, []string{"True RollingOut: the StatefulSet is being created", "False Unavailable: the StatefulSet does not exist yet"}},
		"only the old one exists": {
			(*workloadState)(nil).with(old),
			[]string{"True RollingOut: 0 of 3 enforcers match the spec; 3 old ones still run", "True Available: 3 of 3 enforcers are ready"},
		},
		"both run": {
			stateOf(statefulSet(1, 1, 0)).with(old),
			[]string{"True RollingOut: 1 of 3 enforcers match the spec; 3 old ones still run", "True Available: 3 of 3 enforcers are ready"},
		},
		"the new one is alone": {
			stateOf(statefulSet(3, 3, 3)).with(nil),
			[]string{"True RolledOut: 3 of 3 enforcers match the spec", "True Available: 3 of 3 enforcers are ready"},
		},
	} {
		pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}}}
		pool.Generation = 4
		s := poolStatus(pool, poolFacts{workload: tc.state}, fixture.Day)
		got := []string{fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionProgressing), fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionAvailable)}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
