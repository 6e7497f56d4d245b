package integration

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// createPods creates the pods of a workload, like its controller. They are on a node, so a deleted one stays until endPod.
func (w *world) createPods(n int, template corev1.PodTemplateSpec, ownerKind string, owner types.UID) (pods []*corev1.Pod) {
	w.Helper()
	for i := range n {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: w.operator, Name: fmt.Sprint("default-enforcers-", i), Labels: template.Labels,
				OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: ownerKind, Name: "default-enforcers", UID: owner, Controller: new(true)}},
			},
			Spec: corev1.PodSpec{NodeName: "n1", TerminationGracePeriodSeconds: new(int64(3600)), Containers: []corev1.Container{{Name: "enforcer", Image: "enforcer:test"}}},
		}
		w.create(pod)
		pods = append(pods, pod)
	}
	return pods
}

func (w *world) endPod(pod *corev1.Pod) {
	w.Helper()
	w.must(w.client.Delete(w.Context(), pod, client.GracePeriodSeconds(0)))
}

func (w *world) makeReady(pods ...*corev1.Pod) {
	w.Helper()
	for _, pod := range pods {
		w.editStatus(pod, func() {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		})
	}
}

func TestAPoolScalesDownOneEnforcerAtATime(t *testing.T) {
	suite.Only(t, suite.Integration)
	var ahead atomic.Int64
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(4))})
	pods := w.createPods(4, w.deployment().Spec.Template, "ReplicaSet", "set")
	w.makeReady(pods[:3]...)
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 4, UpdatedReplicas: 4, ReadyReplicas: 3})
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 3 of 4 enforcers are ready; default-enforcers-3: Pending: it is not scheduled yet")

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Replicas = new(int32(2)) })
	wait.For(w, "the first step", func() error { return w.hasReplicas(3) })
	w.delete(pods[3])
	w.deploymentHas(threeReady)
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RollingOut: 3 of 3 enforcers match the spec; scaling down to 2, one enforcer at a time")
	w.never("a second step during the hand-over", 500*time.Millisecond, func() bool { return w.hasReplicas(3) != nil })
	w.endPod(pods[3])
	wait.For(w, "the second step", func() error {
		ahead.Add(int64(time.Second))
		w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.MaxKeys = new(int32(1000 + pool.Generation)) }) // starts a pass
		return w.hasReplicas(2)
	})
}

func TestARolloutWithVolumesWaitsForAnEnforcerThatIsDown(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, _ := builtWorld(t, v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}})
	set := w.statefulSet()
	hasPartition := func(want int32) func() error {
		return func() error {
			if got := *w.statefulSet().Spec.UpdateStrategy.RollingUpdate.Partition; got != want {
				return fmt.Errorf("the partition is %d, want %d", got, want)
			}
			return nil
		}
	}
	pods := w.createPods(3, set.Spec.Template, "StatefulSet", set.UID)
	w.makeReady(pods[1:]...)
	wait.For(w, "the hold", hasPartition(3))
	w.makeReady(pods[0])
	wait.For(w, "its end", func() error {
		w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 3, UpdatedReplicas: 3, ReadyReplicas: 3})
		return hasPartition(0)()
	})
}
