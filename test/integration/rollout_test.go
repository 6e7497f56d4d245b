package integration

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

var threeReady = appsv1.DeploymentStatus{Replicas: 3, UpdatedReplicas: 3, ReadyReplicas: 3}

// kubectl wait sees every version of a status, so not even the first one after a change may count
// the old enforcers as updated.
func TestOldEnforcersAreNeverUpToDate(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.deploymentHas(threeReady)
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RolledOut: 3 of 3 enforcers match the spec")

	first := w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "enforcer:new" })
	reason := meta.FindStatusCondition(first.Conditions, v1alpha1.ConditionProgressing).Reason
	if reason != v1alpha1.ReasonRollingOut || first.Workload.Updated != 0 || first.Image != "enforcer:test" {
		t.Errorf("%s with %d updated enforcers and image %q, want RollingOut, 0 and the old image", reason, first.Workload.Updated, first.Image)
	}

	w.deploymentHas(threeReady)
	w.kubectl("wait", "epool/default", "-n", w.operator, "--for=jsonpath={.status.image}=enforcer:new")

	rejected := w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Image = "enforcer:newer"
		s.PriorityClassName = "no name"
	})
	if rejected.Workload.Updated != 0 || rejected.Image != "enforcer:new" {
		t.Errorf("%d updated enforcers and image %q, although the API server rejected the Deployment", rejected.Workload.Updated, rejected.Image)
	}
}

// The API server sets a default pull policy once, and keeps it when the image changes.
func TestThePullPolicyFollowsTheImage(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Image: "enforcer:latest"})
	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "enforcer:v1" })
	if got := w.deployment().Spec.Template.Spec.Containers[0].ImagePullPolicy; got != corev1.PullIfNotPresent {
		t.Errorf("pull policy %s, want IfNotPresent", got)
	}
}

// firstStatusAfter changes the spec of a pool, and returns the first status of the new generation.
func (w *world) firstStatusAfter(pool *v1alpha1.EnforcerPool, edit func(*v1alpha1.EnforcerPoolSpec)) v1alpha1.EnforcerPoolStatus {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), wait.Patience)
	defer cancel()
	w.editPool(pool, edit)
	changes, err := w.client.Watch(ctx, &v1alpha1.EnforcerPoolList{}, &client.ListOptions{
		Namespace: w.operator, Raw: &metav1.ListOptions{ResourceVersion: pool.ResourceVersion},
	})
	if err != nil {
		w.Fatal(err)
	}
	defer changes.Stop()
	for change := range changes.ResultChan() {
		if p, ok := change.Object.(*v1alpha1.EnforcerPool); ok && p.Status.ObservedGeneration == pool.Generation {
			return p.Status
		}
	}
	w.Fatalf("generation %d got no status", pool.Generation)
	return v1alpha1.EnforcerPoolStatus{}
}
