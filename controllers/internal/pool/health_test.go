package pool

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// healthOverTime lists what kstatus says about the object that update returns.
func healthOverTime(t *testing.T, update func(now time.Time) any) string {
	t.Helper()
	var all []string
	for _, age := range []time.Duration{0, kube.StallGrace - time.Second, kube.StallGrace, time.Hour} {
		all = append(all, fixture.KstatusOf(t, update(fixture.Day.Add(age))))
	}
	return strings.Join(all, " ")
}

func TestTheHealthOfAPool(t *testing.T) {
	waitsFor := func(reason string) []string {
		pod := &corev1.Pod{Status: corev1.PodStatus{
			Conditions:        []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}}},
		}}
		pod.Name = "new"
		return []string{podProblem(pod)}
	}
	for name, c := range map[string]struct {
		facts    poolFacts
		enforcer observe.Enforcer
		want     string
	}{
		"a missing image":    {poolFacts{workload: deployment(4, 1, 3), podProblems: waitsFor("ImagePullBackOff")}, observe.Enforcer{}, fixture.FailsLater},
		"no volumes":         {poolFacts{workload: deployment(3, 3, 0), noVolumes: "no class"}, observe.Enforcer{}, fixture.FailsLater},
		"a wrong password":   {poolFacts{workload: deployment(3, 3, 3)}, observe.Enforcer{Database: observe.DatabaseState{NeverSynced: true}}, fixture.FailsLater},
		"an outage":          {poolFacts{workload: deployment(3, 3, 3)}, observe.Enforcer{Database: observe.DatabaseState{Outage: "down"}}, "Current Current Current Current"},
		"a slow pull":        {poolFacts{workload: deployment(4, 1, 3), podProblems: waitsFor("ContainerCreating")}, observe.Enforcer{}, fixture.NeverFails},
		"counts that return": {poolFacts{workload: deployment(3, 3, 3)}, observe.Enforcer{EarlierCounts: report.Restoring}, fixture.NeverFails},
		"a choice is due":    {poolFacts{workload: deployment(3, 3, 3)}, observe.Enforcer{EarlierCounts: report.Undecided}, fixture.FailsAtOnce},
	} {
		pool, s := poolStatusOf(c.facts)
		c.facts.Enforcers = []observe.Enforcer{c.enforcer}
		o := c.facts.obstacle(pool, *meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReady))
		pool.Status = s
		got := healthOverTime(t, func(now time.Time) any {
			kube.SetHealth(&pool.Status.Conditions, pool.Generation, now, o)
			return pool
		})
		if got != c.want {
			t.Errorf("%s: kstatus says %s, with %v", name, got, pool.Status.Conditions)
		}
	}
}

func TestAPoolWarnsOfAMissingGateway(t *testing.T) {
	var s v1alpha1.EnforcerPoolStatus
	for _, reason := range []string{v1alpha1.ReasonTargetNotFound, v1alpha1.ReasonReconciling} {
		kube.SetConditions(&s.Conditions, 1, fixture.Day, metav1.Condition{Type: v1alpha1.ConditionGatewaysProgrammed, Status: metav1.ConditionFalse, Reason: reason})
		new(poolFacts).setWarning(&v1alpha1.EnforcerPool{}, &s, fixture.Day)
		if meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionWarning) != (reason == v1alpha1.ReasonTargetNotFound) {
			t.Errorf("%s: the pool has %v", reason, s.Conditions)
		}
	}
}

func TestAPoolNamesItsWrongClocks(t *testing.T) {
	var s v1alpha1.EnforcerPoolStatus
	last := &observe.Observation{Enforcers: make([]observe.Enforcer, 2)}
	for _, wrong := range []map[string]int64{{"b": 7200, "a": -60}, nil} {
		next := &observe.Observation{Enforcers: make([]observe.Enforcer, 2)}
		for i := range next.Enforcers {
			next.Enforcers[i].SetState(&report.State{WrongClocks: wrong}, nil)
		}
		if _, pool := poolcache.ChangedStatuses(last, next, nil); !pool {
			t.Errorf("%v: the pool is not reconciled", wrong)
		}
		(&poolFacts{Enforcers: next.Enforcers}).setWarning(&v1alpha1.EnforcerPool{}, &s, fixture.Day)
		c := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionWarning)
		warns := c != nil && c.Reason == v1alpha1.ReasonWrongClock && strings.Contains(c.Message, "the clock of a, b is")
		if warns != (wrong != nil) {
			t.Errorf("%v: the pool has %v", wrong, s.Conditions)
		}
		last = next
	}
}

func TestAPoolWarnsWhileASidecarDeniesCalls(t *testing.T) {
	var s v1alpha1.EnforcerPoolStatus
	last := &observe.Observation{Enforcers: make([]observe.Enforcer, 2)}
	for _, denies := range []bool{true, false} {
		next := &observe.Observation{Enforcers: make([]observe.Enforcer, 2)}
		next.Enforcers[1].SetState(&report.State{SidecarDenies: denies}, nil)
		if _, pool := poolcache.ChangedStatuses(last, next, nil); !pool {
			t.Errorf("denies %v: the pool is not reconciled", denies)
		}
		(&poolFacts{Enforcers: next.Enforcers}).setWarning(&v1alpha1.EnforcerPool{}, &s, fixture.Day)
		if meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionWarning) != denies {
			t.Errorf("denies %v: the pool has %v", denies, s.Conditions)
		}
		last = next
	}
}
