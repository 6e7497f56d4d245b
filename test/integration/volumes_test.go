package integration

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestStorageChangesWhileNoVolumeExists(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, claim := worldWithoutVolumes(t)
	w.kubectl("scale", "statefulset/default-enforcers", "-n", w.operator, "--replicas=5")
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 5 enforcers are ready; "+noDefaultClass)

	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage.StorageClassName = new("fast") })
	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "enforcer:new" }) // one more apply
	set := w.statefulSet()
	if class := set.Spec.VolumeClaimTemplates[0].Spec.StorageClassName; class == nil || *class != "fast" || *set.Spec.Replicas != 5 {
		t.Errorf("%d replicas with %v, want 5 with the class fast", *set.Spec.Replicas, set.Spec.VolumeClaimTemplates)
	}
	w.read(claim)
	if claim.DeletionTimestamp == nil { // it has a finalizer
		t.Error("the claim without a class stays")
	}
}

// The status that allows a change of storage may be out of date.
func TestAClaimWithAVolumeIsNeverDeleted(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, claim := worldWithoutVolumes(t)
	w.stop()
	before := w.statefulSet().UID
	claim.Spec.VolumeName = "disk"
	if err := w.client.Update(w.Context(), claim); err != nil {
		t.Fatal(err)
	}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage.StorageClassName = new("fast") })
	w.startManagerAs(config, false, controllers.Options{Discover: w.endpointSlices(config)})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "BuildFailed: spec.storage differs from the volumes of StatefulSet default-enforcers: "+
		"remove storage, wait until the pool is Ready, delete the old PersistentVolumeClaims, and set the new storage")
	w.read(claim)
	if claim.DeletionTimestamp != nil || w.statefulSet().UID != before {
		t.Error("the claim or the StatefulSet was deleted")
	}
}

const noDefaultClass = "PersistentVolumeClaim counts-default-enforcers-0 has no volume, " +
	"because the cluster has no default StorageClass: set spec.storage.storageClassName"

// worldWithoutVolumes has a pool with storage, whose only claim is pending.
func worldWithoutVolumes(t *testing.T) (*world, *v1alpha1.EnforcerPool, *corev1.PersistentVolumeClaim) {
	t.Helper()
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}})
	claim := w.createPendingClaim()
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 3, UpdatedReplicas: 3})
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isFalse, "NoVolumes: "+noDefaultClass)
	return w, pool, claim
}

// createPendingClaim creates the claim of the first enforcer, like the controller of the StatefulSet.
func (w *world) createPendingClaim() *corev1.PersistentVolumeClaim {
	w.Helper()
	set := w.statefulSet()
	claim := &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "counts-default-enforcers-0", Labels: set.Spec.Selector.MatchLabels},
		Spec:       set.Spec.VolumeClaimTemplates[0].Spec,
	}
	w.create(claim)
	return claim
}

func TestScalingReachesTheOldEnforcersWhileVolumesArePending(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage = &v1alpha1.Storage{} })
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Replicas = new(int32(5)) })
	wait.For(w, "the Deployment follows the spec", func() error { return w.hasReplicas(5) })

	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Replicas = nil
		s.Autoscaling = &v1alpha1.Autoscaling{MaxReplicas: 9}
	})
	w.kubectl("scale", "statefulset/default-enforcers", "-n", w.operator, "--replicas=7")
	wait.For(w, "the Deployment follows the autoscaler", func() error { return w.hasReplicas(7) })
}

func TestThePoolNamesAPodOnALostNode(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}})
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-enforcers-1", Labels: w.statefulSet().Spec.Template.Labels},
		Spec:       corev1.PodSpec{NodeName: "n2", Containers: []corev1.Container{{Name: "enforcer", Image: "enforcer:test"}}},
	}
	pod.Labels[appsv1.StatefulSetPodNameLabel] = pod.Name
	w.create(pod)
	w.delete(pod) // no kubelet confirms it
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 3, UpdatedReplicas: 2, ReadyReplicas: 2})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "RollingOut: 2 of 3 enforcers match the spec; "+
		"default-enforcers-1: Terminating on node n2 (if that node is down for good, delete the Node so that the pod is replaced)")
}
