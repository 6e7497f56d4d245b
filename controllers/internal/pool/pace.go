package pool

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// holdTime is how long a rollout with volumes waits for an enforcer that is down, and a scale-down for a copy of records. It equals
// the progress deadline of a Deployment.
// Larger: a new spec that would repair the enforcer reaches it later. Smaller: a second one stops while the first is still needed.
const holdTime = 10 * time.Minute

// copyTime is the shortest pause of a scale-down after a pod has ended. In it, the remaining enforcers notice the end, and make a
// second copy of that pod's counts. They report only a copy of records, which can take longer.
// Larger: a pool shrinks more slowly. Smaller: the next pod may have the only copy.
const copyTime = 30 * time.Second

// pace is what the manager holds back of a pool's spec in one pass.
type pace struct {
	replicas  *int32 // the present step of a scale-down; nil: none is under way
	partition *int32 // of the StatefulSet; nil: the manager does not set it
	awaited   string // the reason for the hold, or ""
	recheckIn time.Duration

	podHistory
}

// podHistory is what this manager has seen in earlier passes.
type podHistory struct {
	downSince  map[string]time.Time // by the name of the pod
	stopping   bool                 // a pod was stopping in the last pass
	generation int64                // of the pool, see holdRollout
	copiedAt   time.Time            // copyTime after the last stop
	copyBegan  time.Time            // since when enforcers have been copying records with no pod stopping, or zero
}

// planPace sets the pace of this pass. W is the workload of the pool or nil, and last is its last apply.
func (a *applier) planPace(ctx context.Context, p *pace, in workload.Input, w *workloadState, last appliedVersion, enforcers []observe.Enforcer, now time.Time) error {
	*p = pace{podHistory: p.podHistory}
	if w == nil {
		return nil
	}
	if w.object.GetGeneration() < last.generation { // the cache lacks the last step, which this pass would undo
		live := a.stored(appsv1.SchemeGroupVersion.WithKind(workload.Kind(in.Pool)))
		if err := a.live.Get(ctx, client.ObjectKeyFromObject(w.object), live); err == nil {
			w = stateOf(live)
		} else if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read the %s: %w", workload.Kind(in.Pool), err)
		}
	}
	pods, err := podsOf(ctx, a.client, in.Pool)
	if err != nil {
		return err
	}
	p.scaleDown(in.Pool.Spec.Replicas, w, pods, enforcers, now)
	if set, ok := w.object.(*appsv1.StatefulSet); ok {
		p.holdRollout(set, pods, in.Pool.Generation, now)
	}
	return nil
}

// runs reports whether a pod's enforcer may be running. After its grace period it is killed, or its node is lost. No event
// reports the second case, so the pool is checked again then.
func (p *pace) runs(pod *corev1.Pod, now time.Time) bool {
	if hasEnded(pod) || pod.DeletionTimestamp == nil {
		return !hasEnded(pod)
	}
	left := max(pod.DeletionTimestamp.Sub(now), 0)
	p.recheckIn = kube.Soonest(p.recheckIn, left)
	return left > 0
}

// scaleDown removes one enforcer at a time. A pool goes to 0 at once, because no enforcer stays to take the counts.
func (p *pace) scaleDown(target *int32, w *workloadState, pods []corev1.Pod, enforcers []observe.Enforcer, now time.Time) {
	owner := workload.KindStatefulSet
	allowed := w.desired
	if _, ok := w.object.(*appsv1.Deployment); ok {
		owner = "ReplicaSet"
		if w.updated < w.replicas {
			allowed++ // the surge of a rollout, which may be stuck until the pool is smaller
		}
	}
	staying := int32(0)
	stopping := false
	for i := range pods {
		pod := &pods[i]
		switch ref := metav1.GetControllerOfNoCopy(pod); {
		case !p.runs(pod, now):
		case pod.DeletionTimestamp != nil:
			stopping = true
		case ref != nil && ref.Kind == owner:
			staying++
		}
	}
	if p.stopping && !stopping {
		p.copiedAt = now.Add(copyTime)
	}
	p.stopping = stopping
	if stopping || !slices.ContainsFunc(enforcers, func(e observe.Enforcer) bool { return e.HandingOver || e.Problem != "" }) {
		p.copyBegan = time.Time{}
	} else if p.copyBegan.IsZero() { // an enforcer may be too busy with the copy to answer
		p.copyBegan = now
	}
	if target == nil || *target == 0 || *target >= w.desired {
		return
	}
	p.replicas = new(w.desired)
	switch {
	case stopping, staying > allowed: // with too many, Kubernetes has yet to carry out the last step
	case now.Before(p.copiedAt):
		p.recheckIn = kube.Soonest(p.recheckIn, p.copiedAt.Sub(now))
	case now.Sub(p.copyBegan) < holdTime:
		p.recheckIn = kube.Soonest(p.recheckIn, holdTime-now.Sub(p.copyBegan))
	default:
		*p.replicas--
		p.stopping = staying > *p.replicas // that pod may end before the next pass
	}
	p.awaited = fmt.Sprintf("scaling down to %d, one enforcer at a time", *target)
}

// holdRollout keeps a StatefulSet from replacing a ready pod during a scale-down, or while another pod is down. Generation
// is that of the pool.
func (p *pace) holdRollout(set *appsv1.StatefulSet, pods []corev1.Pod, generation int64, now time.Time) {
	// A new spec or a new manager may bring another template. That must not hold for more than one pass: a pod below the
	// partition returns with the old template, so the rollout would replace it for ever.
	specChanges := generation != p.generation
	p.generation = generation
	strategy := ptr.Deref(set.Spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{})
	partition := ptr.Deref(strategy.Partition, 0)
	if slices.Contains(ownersOf(set, "spec", "updateStrategy", "rollingUpdate", "partition"), fieldManager) {
		p.partition = new(int32(0))
	} else if partition > 0 || set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType { // a user paces it
		return
	}
	members := make([]corev1.Pod, desired(set.Spec.Replicas)) // by ordinal; a missing one is empty
	shrinks := p.replicas != nil
	for i := range pods {
		switch ordinal, err := strconv.ParseUint(strings.TrimPrefix(pods[i].Name, set.Name+"-"), 10, 31); {
		case err != nil || !metav1.IsControlledBy(&pods[i], set):
		case int(ordinal) < len(members):
			members[ordinal] = pods[i]
		case p.runs(&pods[i], now):
			shrinks = true
		}
	}
	if shrinks {
		p.partition = new(int32(len(members)))
	} else { // also with maxUnavailable: that field stays when its feature gate is turned off
		p.awaitDownPods(set, members, specChanges, now)
	}
	if set.Status.ObservedGeneration < set.Generation && partition > 0 { // the status may still name the revision before
		p.partition = new(max(partition, *p.partition))
	}
}

// awaitDownPods protects the pod that is replaced next if one below it is down. Kubernetes begins with the highest pod, and
// waits only for those above it.
func (p *pace) awaitDownPods(set *appsv1.StatefulSet, members []corev1.Pod, specChanges bool, now time.Time) {
	rollsOut := set.Status.CurrentRevision != set.Status.UpdateRevision
	anyIsNext := !rollsOut || specChanges // the hold has to be in place before the status names a new revision
	var down, awaited []string
	var ready, partition int32
	before := p.downSince
	p.downSince = map[string]time.Time{}
	for ordinal := range members {
		pod := &members[ordinal]
		if pod.DeletionTimestamp == nil && podCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue {
			ready++
			if anyIsNext || pod.Labels[appsv1.StatefulSetRevisionLabel] != set.Status.UpdateRevision {
				partition = int32(ordinal) + 1
				awaited = down
			}
			continue
		}
		name := fmt.Sprintf("%s-%d", set.Name, ordinal)
		down = append(down, name)
		p.downSince[name] = now
		if since, ok := before[name]; ok && pod.DeletionTimestamp == nil { // no spec repairs a pod that has yet to end
			p.downSince[name] = since
		}
	}
	for _, name := range awaited {
		left := max(holdTime-now.Sub(p.downSince[name]), 0)
		if left == 0 && ready > 1 {
			continue
		}
		p.partition = &partition
		p.recheckIn = kube.Soonest(p.recheckIn, left)
		if rollsOut {
			p.awaited = "the rollout stops no other enforcer while " + name + " is down"
		}
		if rollsOut && ready == 1 {
			p.awaited += " (if only the new spec can repair it, add a replica)"
		}
		return
	}
}
