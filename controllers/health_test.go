package controllers

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

func kstatusOf(t *testing.T, o any) string {
	t.Helper()
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		t.Fatal(err)
	}
	got, err := status.Compute(&unstructured.Unstructured{Object: object})
	if err != nil {
		t.Fatal(err)
	}
	return got.Status.String()
}

// The verdicts of kstatus at first, just before the end of stallGrace, at its end, and after an hour.
const (
	failsAtOnce = "Failed Failed Failed Failed"
	failsLater  = "InProgress InProgress Failed Failed"
	neverFails  = "InProgress InProgress InProgress InProgress"
)

// healthOverTime lists what kstatus says about the object that update returns.
func healthOverTime(t *testing.T, update func(now time.Time) any) string {
	t.Helper()
	var all []string
	for _, age := range []time.Duration{0, stallGrace - time.Second, stallGrace, time.Hour} {
		all = append(all, kstatusOf(t, update(day.Add(age))))
	}
	return strings.Join(all, " ")
}

func TestTheHealthOfAPolicy(t *testing.T) {
	fine := policyFacts{pool: defaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4)}
	tooOld := assemble.Outcome{Reason: v1alpha1.ReasonEnforcersTooOld}
	noTarget := []attach.Ancestor{{Accepted: attach.Problem{Reason: v1alpha1.ReasonTargetNotFound}}}
	for name, c := range map[string]struct {
		facts policyFacts
		want  string
	}{
		"a typo":                     {policyFacts{poolExists: true, outcome: assemble.Outcome{Reason: v1alpha1.ReasonInvalid}}, failsAtOnce},
		"no pool":                    {policyFacts{}, failsLater},
		"no route":                   {policyFacts{poolExists: true, outcome: accepted(4), enforcers: runs(4, 4), ancestors: noTarget}, failsLater},
		"old enforcers":              {policyFacts{poolExists: true, outcome: tooOld}, failsLater},
		"old enforcers in a rollout": {policyFacts{poolExists: true, outcome: tooOld, poolReconciles: true}, neverFails},
		"a pool that starts":         {policyFacts{poolExists: true, outcome: accepted(4)}, neverFails},
	} {
		p := policyAt(4)
		got := healthOverTime(t, func(now time.Time) any {
			p.Status = policyStatus(p, c.facts, now)
			return p
		})
		p.Status = policyStatus(p, fine, day.Add(time.Hour))
		if solved := kstatusOf(t, p); got != c.want || solved != "Current" {
			t.Errorf("%s: kstatus says %s, and after the remedy %s", name, got, solved)
		}
	}
}

func TestANewGenerationGetsANewGrace(t *testing.T) {
	p := policyAt(4)
	p.Status = policyStatus(p, policyFacts{}, day)
	now := day.Add(time.Hour)
	p.Status = policyStatus(p, policyFacts{}, now)
	p.Generation++
	p.Status = policyStatus(p, policyFacts{}, now)
	if next := toHealthCheck(p.Status.Conditions, now); kstatusOf(t, p) != "InProgress" || next != stallGrace {
		t.Errorf("the next check is in %v, with %v", next, p.Status.Conditions)
	}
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
		enforcer enforcer
		want     string
	}{
		"a missing image":    {poolFacts{workload: deployment(4, 1, 3), podProblems: waitsFor("ImagePullBackOff")}, enforcer{}, failsLater},
		"no volumes":         {poolFacts{workload: deployment(3, 3, 0), noVolumes: "no class"}, enforcer{}, failsLater},
		"a wrong password":   {poolFacts{workload: deployment(3, 3, 3)}, enforcer{database: databaseState{neverSynced: true}}, failsLater},
		"an outage":          {poolFacts{workload: deployment(3, 3, 3)}, enforcer{database: databaseState{outage: "down"}}, "Current Current Current Current"},
		"a slow pull":        {poolFacts{workload: deployment(4, 1, 3), podProblems: waitsFor("ContainerCreating")}, enforcer{}, neverFails},
		"counts that return": {poolFacts{workload: deployment(3, 3, 3)}, enforcer{earlierCounts: report.Restoring}, neverFails},
		"a choice is due":    {poolFacts{workload: deployment(3, 3, 3)}, enforcer{earlierCounts: report.Undecided}, failsAtOnce},
	} {
		pool, s := poolStatusOf(c.facts)
		c.facts.enforcers = []enforcer{c.enforcer}
		o := c.facts.obstacle(pool, *meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReady))
		pool.Status = s
		got := healthOverTime(t, func(now time.Time) any {
			setHealth(&pool.Status.Conditions, pool.Generation, now, o)
			return pool
		})
		if got != c.want {
			t.Errorf("%s: kstatus says %s, with %v", name, got, pool.Status.Conditions)
		}
	}
}

func TestALongQuotaWithoutStorageGetsAdvice(t *testing.T) {
	for _, per := range []string{"", "1h", "24h", "Day", "Month"} {
		for _, lacksStorage := range []bool{false, true} {
			f := policyFacts{lacksStorage: lacksStorage}
			advice := f.storageAdvice([]v1alpha1.Limit{{Rate: v1alpha1.Rate{Per: per}}})
			if want := lacksStorage && !slices.Contains([]string{"", "1h"}, per); (advice != "") != want {
				t.Errorf("per %q, without storage %v: the advice is %q", per, lacksStorage, advice)
			}
		}
	}
}

func TestAPoolWarnsOfAMissingGateway(t *testing.T) {
	var s v1alpha1.EnforcerPoolStatus
	for _, reason := range []string{v1alpha1.ReasonTargetNotFound, v1alpha1.ReasonReconciling} {
		setConditions(&s.Conditions, 1, day, metav1.Condition{Type: v1alpha1.ConditionGatewaysProgrammed, Status: metav1.ConditionFalse, Reason: reason})
		new(poolFacts).setWarning(&v1alpha1.EnforcerPool{}, &s, day)
		if meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionWarning) != (reason == v1alpha1.ReasonTargetNotFound) {
			t.Errorf("%s: the pool has %v", reason, s.Conditions)
		}
	}
}

func TestAPoolNamesItsWrongClocks(t *testing.T) {
	var s v1alpha1.EnforcerPoolStatus
	last := &observation{enforcers: make([]enforcer, 2)}
	for _, wrong := range []map[string]int64{{"b": 7200, "a": -60}, nil} {
		next := &observation{enforcers: make([]enforcer, 2)}
		for i := range next.enforcers {
			next.enforcers[i].setState(&report.State{WrongClocks: wrong}, nil)
		}
		if _, pool := changedStatuses(last, next, nil); !pool {
			t.Errorf("%v: the pool is not reconciled", wrong)
		}
		(&poolFacts{enforcers: next.enforcers}).setWarning(&v1alpha1.EnforcerPool{}, &s, day)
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
	last := &observation{enforcers: make([]enforcer, 2)}
	for _, denies := range []bool{true, false} {
		next := &observation{enforcers: make([]enforcer, 2)}
		next.enforcers[1].setState(&report.State{SidecarDenies: denies}, nil)
		if _, pool := changedStatuses(last, next, nil); !pool {
			t.Errorf("denies %v: the pool is not reconciled", denies)
		}
		(&poolFacts{enforcers: next.enforcers}).setWarning(&v1alpha1.EnforcerPool{}, &s, day)
		if meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionWarning) != denies {
			t.Errorf("denies %v: the pool has %v", denies, s.Conditions)
		}
		last = next
	}
}
