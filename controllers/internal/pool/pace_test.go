package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// podsIn returns the pods e-0, e-1 and so on of a kind of owner. Each word has the state of one, and a "+" if it has the new spec.
func podsIn(owner, states string) (pods []corev1.Pod) {
	for i, word := range strings.Fields(states) {
		state, updated := strings.CutSuffix(word, "+")
		p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprint("e-", i), OwnerReferences: []metav1.OwnerReference{{Kind: owner, Controller: new(true)}},
			Labels: map[string]string{appsv1.StatefulSetRevisionLabel: map[bool]string{false: "old", true: "new"}[updated]},
		}}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		switch state {
		case "missing":
			continue
		case "down":
			p.Status.Conditions = nil
		case "stopping":
			p.DeletionTimestamp = &metav1.Time{Time: fixture.Day.Add(time.Minute)}
		case "lost":
			p.DeletionTimestamp = &metav1.Time{Time: fixture.Day}
		case "evicted":
			p.Status.Phase = corev1.PodFailed
		case "foreign":
			p.OwnerReferences = nil
		}
		pods = append(pods, p)
	}
	return pods
}

func TestTheStepsOfAScaleDown(t *testing.T) {
	const none = -1
	for name, c := range map[string]struct {
		target, want int32
		pods         string
		rollsOut     bool
		recheckIn    time.Duration
	}{
		"the first step":                {target: 1, want: 2, pods: "ready ready ready"},
		"the last one is not yet taken": {target: 1, want: 3, pods: "ready ready down ready"},
		"a pod hands over":              {target: 1, want: 3, pods: "ready ready ready stopping", recheckIn: time.Minute},
		"its node is lost":              {target: 1, want: 2, pods: "ready ready ready lost"},
		"pods that do not count":        {target: 1, want: 2, pods: "ready ready ready evicted foreign"},
		"a rollout lacks room":          {target: 1, want: 2, pods: "ready ready ready down+", rollsOut: true},
		"to 0":                          {target: 0, want: none, pods: "ready ready ready"},
		"up":                            {target: 5, want: none, pods: "ready ready ready"},
	} {
		w := deployment(3, 3, 3)
		if c.rollsOut {
			w = deployment(4, 1, 3)
		}
		var p pace
		p.scaleDown(&c.target, w, podsIn("ReplicaSet", c.pods), nil, fixture.Day)
		if got := ptr.Deref(p.replicas, none); got != c.want || p.recheckIn != c.recheckIn {
			t.Errorf("%s: %d replicas and a check in %v, want %d and %v", name, got, p.recheckIn, c.want, c.recheckIn)
		}
	}
}

func TestAScaleDownPausesAfterEachPod(t *testing.T) {
	type pass struct {
		at, recheckIn time.Duration
		enforcer      observe.Response // one of those that stay
		want          int32
	}
	const ended = time.Minute
	idle := observe.Response{State: &report.State{}}
	copies := observe.Response{State: &report.State{HandingOver: true}}
	silent := observe.Response{Problem: "does not answer: timeout"}
	for name, passes := range map[string][]pass{
		"a short copy":       {{ended, copyTime, copies, 3}, {ended + time.Second, copyTime - time.Second, idle, 3}, {ended + copyTime, 0, idle, 2}},
		"a long copy":        {{ended, copyTime, copies, 3}, {ended + copyTime, holdTime - copyTime, copies, 3}, {ended + 2*copyTime, 0, idle, 2}},
		"an endless copy":    {{ended, copyTime, copies, 3}, {ended + holdTime, 0, copies, 2}},
		"too busy to answer": {{ended, copyTime, copies, 3}, {ended + copyTime, holdTime - copyTime, silent, 3}},
	} {
		var p pace
		p.scaleDown(new(int32(1)), deployment(3, 3, 3), podsIn("ReplicaSet", "ready ready ready stopping"), nil, fixture.Day)
		last := &observe.Observation{}
		for i, step := range passes {
			members := []discovery.Endpoint{{Name: "e-0"}}
			o, _ := observe.NewTracker().Observe(fixture.Day.Add(step.at), members, map[string]observe.Response{"e-0": step.enforcer})
			if _, isReconciled := poolcache.ChangedStatuses(last, o, nil); !isReconciled && step.enforcer != passes[i-1].enforcer {
				t.Errorf("%s: the news after %v starts no pass", name, step.at)
			}
			last = o
			p = pace{podHistory: p.podHistory}
			p.scaleDown(new(int32(1)), deployment(3, 3, 3), podsIn("ReplicaSet", "ready ready ready"), o.Enforcers, fixture.Day.Add(step.at))
			if *p.replicas != step.want || p.recheckIn != step.recheckIn {
				t.Errorf("%s, after %v: %d replicas and a check in %v, want %d and %v", name, step.at, *p.replicas, p.recheckIn, step.want, step.recheckIn)
			}
		}
	}
}

func TestWhenARolloutWithVolumesIsHeld(t *testing.T) {
	const unset = -1
	rolling := func(s appsv1.RollingUpdateStatefulSetStrategy) func(*appsv1.StatefulSet) {
		return func(set *appsv1.StatefulSet) { set.Spec.UpdateStrategy.RollingUpdate = &s }
	}
	held := func(set *appsv1.StatefulSet) {
		rolling(appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(3))})(set)
		fields := metav1.NewFieldsV1(`{"f:spec":{"f:updateStrategy":{"f:rollingUpdate":{"f:partition":{}}}}}`)
		set.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: fieldManager, FieldsV1: fields}}
	}
	for name, c := range map[string]struct {
		pods        string
		change      func(*appsv1.StatefulSet)
		specChanges bool
		after       time.Duration
		want        int32 // partition
		says        string
	}{
		"all are ready":                 {pods: "ready ready ready+", want: unset},
		"the rollout's own pod":         {pods: "ready missing ready+", want: unset},
		"a broken spec is corrected":    {pods: "ready ready down", specChanges: true, want: unset},
		"all are down":                  {pods: "down down down", want: unset},
		"a lower pod is down":           {pods: "down ready ready", want: 3, says: "while e-0 is down"},
		"it fails in the rollout":       {pods: "down ready down+", want: 2, says: "while e-0 is down"},
		"another spec in the rollout":   {pods: "ready down+ ready+", specChanges: true, want: 3, says: "while e-1 is down"},
		"it stays down":                 {pods: "down ready ready", after: holdTime, want: unset},
		"it stays terminating":          {pods: "lost ready ready", after: holdTime, want: 3, says: "while e-0 is down"},
		"the last ready one":            {pods: "down down ready", after: holdTime, want: 3, says: "add a replica"},
		"the last step of a scale-down": {pods: "ready ready ready stopping", want: 3},
		"it is back":                    {pods: "ready ready ready", change: held, want: 0},
		"the status is outdated":        {pods: "ready down+ ready+", change: func(s *appsv1.StatefulSet) { held(s); s.Generation++ }, want: 3},
		"before a rollout":              {pods: "down+ ready+ ready+", change: func(s *appsv1.StatefulSet) { s.Status.CurrentRevision = "new" }, want: 3},
		"a user's partition":            {pods: "down ready ready", change: rolling(appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(2))}), want: unset},
		"maxUnavailable is set":         {pods: "down ready ready", change: rolling(appsv1.RollingUpdateStatefulSetStrategy{MaxUnavailable: new(intstr.FromInt32(1))}), want: 3, says: "while e-0 is down"},
	} {
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(3))}, Status: appsv1.StatefulSetStatus{CurrentRevision: "old", UpdateRevision: "new"}}
		set.Name = "e"
		if c.change != nil {
			c.change(set)
		}
		var p pace
		generation := int64(1)
		p.holdRollout(set, podsIn("StatefulSet", c.pods), generation, fixture.Day)
		if c.specChanges {
			generation++
		}
		p = pace{podHistory: p.podHistory}
		p.holdRollout(set, podsIn("StatefulSet", c.pods), generation, fixture.Day.Add(c.after))
		if got := ptr.Deref(p.partition, unset); got != c.want || !strings.Contains(p.awaited, c.says) || c.says == "" && p.awaited != "" {
			t.Errorf("%s: partition %d and %q, want %d and %q", name, got, p.awaited, c.want, c.says)
		}
	}
}
