package pool

import (
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// workloadState is the state of the workload of a pool: the object that runs its pods.
type workloadState struct {
	object                            client.Object
	pods                              *corev1.PodSpec
	desired, replicas, ready, updated int32  // numbers of pods
	observed                          bool   // they are those of the current spec
	image                             string // of the current spec
	stuck                             string // why a rollout makes no progress, or ""
	failure                           string // why pods cannot be created, or ""

	replaced       *workloadState // the workload of the other kind, while it exists
	withoutVolumes bool           // a replaced StatefulSet never got a volume, so it has no counts
}

// stateOf returns the state of a Deployment or a StatefulSet.
func stateOf(o client.Object) *workloadState {
	if d, ok := o.(*appsv1.Deployment); ok {
		return deploymentState(d)
	}
	s := o.(*appsv1.StatefulSet)
	return &workloadState{
		object: s, pods: &s.Spec.Template.Spec,
		desired: desired(s.Spec.Replicas), replicas: s.Status.Replicas, ready: s.Status.ReadyReplicas, updated: s.Status.UpdatedReplicas,
		observed: s.Status.ObservedGeneration >= s.Generation,
	}
}

func deploymentState(d *appsv1.Deployment) *workloadState {
	w := &workloadState{
		object: d, pods: &d.Spec.Template.Spec,
		desired: desired(d.Spec.Replicas), replicas: d.Status.Replicas, ready: d.Status.ReadyReplicas, updated: d.Status.UpdatedReplicas,
		observed: d.Status.ObservedGeneration >= d.Generation,
	}
	for _, c := range d.Status.Conditions {
		switch {
		case c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue:
			w.failure = c.Message
		case c.Type == appsv1.DeploymentProgressing && c.Status == corev1.ConditionFalse && w.observed:
			w.stuck = c.Message
		}
	}
	return w
}

// desired returns the desired number of pods of a workload.
func desired(replicas *int32) int32 {
	if replicas == nil {
		return 1
	}
	return *replicas
}

// after returns the state of a workload after an apply with an image. W was read before it, so its
// numbers are those of an older spec if the apply changed the workload, or failed.
func (w *workloadState) after(applied appliedVersion, image string) *workloadState {
	if w == nil {
		return nil
	}
	now := *w
	now.image = image
	if w.object.GetGeneration() != applied.generation {
		now.observed = false
		now.stuck = ""
	}
	return &now
}

// rolledOut reports whether a workload has the desired number of pods, all with the current spec.
func (w *workloadState) rolledOut() bool {
	return w.observed && w.updated >= w.desired && w.replicas == w.updated
}

// workloadStatus returns the numbers of pods of a pool. They are zero before its workload exists.
func workloadStatus(pool *v1alpha1.EnforcerPool, w *workloadState) *v1alpha1.WorkloadStatus {
	status := &v1alpha1.WorkloadStatus{Selector: workload.Selector(pool)}
	if w != nil {
		status.Desired = w.desired
		status.Replicas = w.replicas
		status.Ready = w.ready
		if w.observed {
			status.Updated = w.updated
		}
	}
	return status
}

// progressingCondition describes the rollout of the workload. See v1alpha1.ConditionProgressing.
func (f *poolFacts) progressingCondition(pool *v1alpha1.EnforcerPool) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionProgressing, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonRollingOut}
	w := f.workload
	if f.workloadError != nil {
		c.Status = metav1.ConditionFalse
		c.Reason = v1alpha1.ReasonBuildFailed
		c.Message = f.workloadError.Error()
		if certificate := (*kube.CertificateError)(nil); errors.As(f.workloadError, &certificate) {
			c.Reason = v1alpha1.ReasonInvalidCertificateRef
		} else if secret := (*missingSecretError)(nil); errors.As(f.workloadError, &secret) {
			c.Reason = v1alpha1.ReasonInvalidSecretRef
		}
		return c
	}
	if w == nil {
		c.Message = "the " + workload.Kind(pool) + " is being created"
		return c
	}
	if !w.observed && w.updated > 0 {
		c.Message = "the " + workload.Kind(pool) + " has changed, and Kubernetes has not counted its pods yet"
		return c
	}
	c.Message = fmt.Sprintf("%d of %d enforcers match the spec", w.updated, w.desired)
	if old := w.replicas - w.updated - f.terminating; old > 0 {
		c.Message += fmt.Sprintf("; %d old ones still run", old)
	}
	if awaited := w.moveAwaits(pool, f.Enforcers); awaited != "" {
		c.Message += "; " + awaited
	}
	if f.heldBack != "" {
		c.Message += "; " + f.heldBack
	}
	if w.failure != "" {
		c.Message += "; pods cannot be created: " + w.failure
	}
	switch {
	case w.stuck != "":
		c.Status = metav1.ConditionFalse
		c.Reason = v1alpha1.ReasonStuck
		c.Message += "; Deployment " + w.object.GetName() + ": " + w.stuck + f.podProblemSuffix()
	case w.rolledOut() && f.heldBack == "":
		c.Reason = v1alpha1.ReasonRolledOut
	default:
		c.Message += f.podProblemSuffix()
	}
	return c
}

// availableCondition is True if the desired number of enforcers is ready.
func (f *poolFacts) availableCondition(pool *v1alpha1.EnforcerPool) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionAvailable, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonUnavailable}
	w := f.workload
	if w == nil {
		c.Message = "the " + workload.Kind(pool) + " does not exist yet"
		return c
	}
	c.Message = fmt.Sprintf("%d of %d enforcers are ready", w.ready, w.desired)
	if w.ready >= w.desired {
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonAvailable
	} else {
		c.Message += f.podProblemSuffix()
	}
	return c
}

// podProblemSuffix returns the first problems of pods and their volumes, as the continuation of a
// message.
func (f *poolFacts) podProblemSuffix() (suffix string) {
	if f.noVolumes != "" {
		suffix = "; " + f.noVolumes
	}
	if len(f.podProblems) > 0 {
		suffix += "; " + kube.Enumerate(f.podProblems)
	}
	return suffix
}
