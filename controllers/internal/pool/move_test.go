package pool

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

func TestAMoveToTheDatabaseNeedsAllOldEnforcers(t *testing.T) {
	synced := observe.Enforcer{Database: observe.DatabaseState{Used: true, Proven: true}}
	old := observe.Enforcer{}
	for name, tc := range map[string]struct {
		replaced  workloadState
		enforcers []observe.Enforcer
		want      string
	}{
		"all are in the pool":     {workloadState{desired: 2, ready: 2}, []observe.Enforcer{old, old}, ""},
		"one is missing":          {workloadState{desired: 2, ready: 2}, []observe.Enforcer{old}, "only 1 of 2"},
		"one is not ready":        {workloadState{desired: 2, ready: 1}, []observe.Enforcer{old, old}, "only 1 of 2"},
		"one does not answer":     {workloadState{desired: 2, ready: 2}, []observe.Enforcer{old, {Problem: "does not answer"}}, "only 1 of 2"},
		"one is cut off":          {workloadState{desired: 2, ready: 2}, []observe.Enforcer{old, {Disconnected: "receives nothing"}}, "only 1 of 2"},
		"they are scaled to 0":    {workloadState{}, nil, "until it is scaled up"},
		"they never had a volume": {workloadState{desired: 2, withoutVolumes: true}, nil, ""},
	} {
		w := &workloadState{object: &appsv1.Deployment{}, desired: 1, replicas: 1, ready: 1, updated: 1, observed: true}
		got := w.with(&tc.replaced).moveAwaits(postgresPool(), append(tc.enforcers, synced))
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestANewManagerDoesNotKeepCountsStoredDuringAMove(t *testing.T) {
	pool := postgresPool()
	pool.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionCountsStored, Status: metav1.ConditionTrue}}
	f := poolFacts{unobserved: true, workload: (*workloadState)(nil).with(stateOf(statefulSet(3, 3, 3)))}
	if c := f.storedCondition(pool); c.Status != metav1.ConditionFalse {
		t.Errorf("the condition is %+v", c)
	}
}
