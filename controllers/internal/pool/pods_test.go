package pool

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

// pod returns a scheduled pod. Its container "enforcer" has these states now and before.
func pod(now, before corev1.ContainerState) *corev1.Pod {
	p := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n2"}, Status: corev1.PodStatus{
		Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionFalse},
		},
		ContainerStatuses: []corev1.ContainerStatus{
			{Name: "sidecar", Ready: true, LastTerminationState: terminated(1, "Error", "long ago")},
			{Name: "enforcer", State: now, LastTerminationState: before},
		},
	}}
	p.Name = "e-1"
	return p
}

func waiting(reason, message string) corev1.ContainerState {
	return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
}

func terminated(code int32, reason, message string) corev1.ContainerState {
	return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason, Message: message}}
}

func with(p *corev1.Pod, edit func(*corev1.Pod)) *corev1.Pod {
	edit(p)
	return p
}

func TestPodProblem(t *testing.T) {
	var none corev1.ContainerState
	runs := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	output := "level=INFO msg=starting\nenforcer: unknown flag: --no-such\nenforcer --help lists the flags.\n"
	for name, tc := range map[string]struct {
		pod  *corev1.Pod
		want string
	}{
		"ready":   {with(pod(runs, none), func(p *corev1.Pod) { p.Status.Conditions[1].Status = corev1.ConditionTrue }), ""},
		"deleted": {with(pod(runs, none), func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{Time: fixture.Day} }), ""},
		"evicted": {with(pod(terminated(137, "Error", ""), none), func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }), ""},
		"new":     {with(pod(none, none), func(p *corev1.Pod) { p.Status = corev1.PodStatus{} }), "e-1: Pending: it is not scheduled yet"},
		"not schedulable": {with(pod(none, none), func(p *corev1.Pod) {
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: "Unschedulable", Message: "0/3 nodes are available"}}
		}), "e-1: Unschedulable: 0/3 nodes are available"},
		"missing image":               {pod(waiting("ImagePullBackOff", "Back-off pulling image x"), none), "e-1: ImagePullBackOff: Back-off pulling image x"},
		"missing image after a crash": {pod(waiting("ErrImagePull", "not found"), terminated(1, "Error", "")), "e-1: ErrImagePull: not found"},
		"missing Secret":              {pod(waiting("CreateContainerConfigError", "secret not found"), none), "e-1: CreateContainerConfigError: secret not found"},
		"crash loop":                  {pod(waiting("CrashLoopBackOff", "back-off 5m0s"), terminated(2, "Error", output)), "e-1: CrashLoopBackOff: container enforcer ended with exit code 2 (Error): enforcer: unknown flag: --no-such enforcer --help lists the flags."},
		"crash loop without an error": {pod(waiting("CrashLoopBackOff", "back-off 5m0s"), terminated(0, "Completed", "")), "e-1: CrashLoopBackOff: container enforcer ended with exit code 0 (Completed)"},
		"crashed":                     {pod(terminated(1, "Error", "enforcer: no"), none), "e-1: container enforcer ended with exit code 1 (Error): enforcer: no"},
		"restarted after a crash":     {pod(runs, terminated(137, "OOMKilled", "")), "e-1: container enforcer ended with exit code 137 (OOMKilled)"},
		"container is being created":  {pod(waiting("ContainerCreating", ""), none), "e-1: not ready yet, on node n2"},
		"enforcer loads its state":    {pod(runs, none), "e-1: not ready yet, on node n2"},
	} {
		if got := podProblem(tc.pod); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
		kept := tc.pod.DeepCopy()
		if _, err := SlimPod(kept); err != nil || podProblem(kept) != tc.want {
			t.Errorf("%s: in the cache it is %q (%v)", name, podProblem(kept), err)
		}
		other := with(tc.pod.DeepCopy(), func(p *corev1.Pod) {
			p.ResourceVersion = "2"
			p.Status.PodIP = "10.0.0.1"
		})
		if podChanges.Update(event.UpdateEvent{ObjectOld: tc.pod, ObjectNew: other}) {
			t.Errorf("%s: an unrelated change starts a pass", name)
		}
		if got := podChanges.Create(event.CreateEvent{Object: tc.pod}); got != (tc.want != "") {
			t.Errorf("%s: a new pod starts a pass: %v", name, got)
		}
	}
}
