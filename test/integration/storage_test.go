package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestStorageReplacesTheWorkload turns storage on and off. Each time, the old enforcers stay until
// the new ones are ready, so there are always some with the counts.
func TestStorageReplacesTheWorkload(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	hops := corev1.EnvVar{Name: "SLUICE_TRUSTED_HOPS", Value: "1"}
	w.editDeployment(func(d *appsv1.Deployment) {
		d.Spec.Template.Spec.Containers[0].Env = append(d.Spec.Template.Spec.Containers[0].Env, hops)
	})
	w.scaleTo(5)
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 5, UpdatedReplicas: 5, ReadyReplicas: 5})
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RolledOut: 5 of 5 enforcers match the spec")

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage = &v1alpha1.Storage{} })
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RollingOut: 0 of 5 enforcers match the spec; 5 old ones still run")
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isTrue, "Available: 5 of 5 enforcers are ready")
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 5, UpdatedReplicas: 5, ReadyReplicas: 4})
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isTrue, "Available: 9 of 5 enforcers are ready")
	w.never("the Deployment is deleted", 500*time.Millisecond, func() bool { return !w.exists("Deployment") })
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 5, UpdatedReplicas: 5, ReadyReplicas: 5})
	w.awaitGone("Deployment")
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RolledOut: 5 of 5 enforcers match the spec")

	// The API server accepts a change of the pods, although the volumes cannot change.
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "enforcer:new" })
	wait.For(w, "the new image is there", func() error {
		s := w.statefulSet()
		c := s.Spec.Template.Spec.Containers[0]
		if c.Image != "enforcer:new" {
			return errors.New(c.Image)
		}
		if *s.Spec.Replicas != 5 || !slices.Contains(c.Env, hops) {
			t.Errorf("%d enforcers with %v, want those of the Deployment", *s.Spec.Replicas, c.Env)
		}
		return nil
	})

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage = nil })
	wait.For(w, "there is a Deployment again", func() error {
		if !w.exists("Deployment") {
			return errors.New("there is none")
		}
		return nil
	})
	if d := w.deployment(); *d.Spec.Replicas != 5 || !slices.Contains(d.Spec.Template.Spec.Containers[0].Env, hops) {
		t.Errorf("%d enforcers with %v, want those of the StatefulSet", *d.Spec.Replicas, d.Spec.Template.Spec.Containers[0].Env)
	}
	w.never("the StatefulSet is deleted", 500*time.Millisecond, func() bool { return !w.exists("StatefulSet") })
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 5, UpdatedReplicas: 5, ReadyReplicas: 5})
	w.awaitGone("StatefulSet")
}

// Each write of a StatefulSet would start another pass, which writes again.
func TestAStatefulSetIsWrittenOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}})
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 3 enforcers are ready")
	wait.For(w, "the operator has released the replicas", func() error {
		if !strings.Contains(fmt.Sprint(w.statefulSet().ManagedFields), "sluice-replicas") {
			return errors.New("it owns them")
		}
		return nil
	})
	want := w.statefulSet().ResourceVersion
	w.stop()
	w.startManagerAs(config, false, controllers.Options{Discover: w.endpointSlices(config)})
	w.awaitPolicy(w.policy(w.shop, "storefront", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")
	w.never("a write", time.Second, func() bool { return w.statefulSet().ResourceVersion != want })
}

// exists reports whether the pool "default" has a workload of this kind.
func (w *world) exists(kind string) bool {
	w.Helper()
	_, ok := w.built()[kind+" default-enforcers"]
	return ok
}

func (w *world) awaitGone(kind string) {
	w.Helper()
	wait.For(w, "the "+kind+" is deleted", func() error {
		if w.exists(kind) {
			return fmt.Errorf("it still exists")
		}
		return nil
	})
}

func (w *world) statefulSet() *appsv1.StatefulSet {
	w.Helper()
	s := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-enforcers"}}
	w.read(s)
	return s
}

// statefulSetHas sets the status of the StatefulSet, like its controller.
func (w *world) statefulSetHas(status appsv1.StatefulSetStatus) {
	w.Helper()
	s := w.statefulSet()
	status.ObservedGeneration = s.Generation
	w.editStatus(s, func() { s.Status = status })
}
