package pool

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// maxPodProblem is the maximum length of the problem of one pod, in bytes.
const maxPodProblem = 300

// podProblems returns the problems of the pods that are not ready, ordered by pod, and the number of
// pods that block their replacement.
func (r *poolReconciler) podProblems(ctx context.Context, pool *v1alpha1.EnforcerPool) (all []string, terminating int32, err error) {
	if !pool.BuiltByOperator() {
		return nil, 0, nil
	}
	pods, err := podsOf(ctx, r.client, pool)
	if err != nil {
		return nil, 0, err
	}
	for i := range pods {
		if blocksReplacement(&pods[i]) {
			terminating++
		}
		if text := podProblem(&pods[i]); text != "" {
			all = append(all, kube.Shorten(text, maxPodProblem))
		}
	}
	slices.Sort(all)
	return all, terminating, nil
}

// podsOf returns the pods of a pool from the cache. Do not change them.
func podsOf(ctx context.Context, c client.Reader, pool *v1alpha1.EnforcerPool) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := c.List(ctx, &pods, client.InNamespace(pool.Namespace), client.MatchingLabels{v1alpha1.LabelPool: pool.Name}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, fmt.Errorf("list the pods of the pool: %w", err)
	}
	return pods.Items, nil
}

func hasEnded(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
}

// blocksReplacement reports whether a pod of a StatefulSet is being deleted. The StatefulSet still
// counts it, and replaces it only when it is gone. On a lost node, that needs an administrator.
func blocksReplacement(p *corev1.Pod) bool {
	return p.DeletionTimestamp != nil && p.Labels[appsv1.StatefulSetPodNameLabel] != "" && p.Spec.NodeName != ""
}

// podProblem returns why a pod is not ready, or "" if it is. It ignores pods that ended or are
// being deleted, if other pods replace them.
func podProblem(p *corev1.Pod) string {
	if blocksReplacement(p) {
		return fmt.Sprintf("%s: Terminating on node %s (if that node is down for good, delete the Node so that the pod is replaced)", p.Name, p.Spec.NodeName)
	}
	if hasEnded(p) || p.DeletionTimestamp != nil || podCondition(p, corev1.PodReady).Status == corev1.ConditionTrue {
		return ""
	}
	if c := podCondition(p, corev1.PodScheduled); c.Status != corev1.ConditionTrue {
		return fmt.Sprintf("%s: %s: %s", p.Name, cmp.Or(c.Reason, "Pending"), cmp.Or(c.Message, "it is not scheduled yet"))
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if text := containerProblem(&c); text != "" {
			return p.Name + ": " + text
		}
	}
	return fmt.Sprintf("%s: not ready yet, on node %s", p.Name, p.Spec.NodeName)
}

// containerProblem returns why a container is not ready, or "" if it starts normally.
func containerProblem(c *corev1.ContainerStatus) string {
	ended := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	w := c.State.Waiting
	crashes := w != nil && w.Reason == "CrashLoopBackOff"
	switch {
	case c.Ready:
		return ""
	case w != nil && !crashes && !slices.Contains([]string{"", "ContainerCreating", "PodInitializing"}, w.Reason):
		return w.Reason + ": " + w.Message
	case ended == nil || ended.ExitCode == 0 && !crashes:
		return ""
	}
	text := fmt.Sprintf("container %s ended with exit code %d (%s)", c.Name, ended.ExitCode, ended.Reason)
	if output := lastLines(ended.Message); output != "" {
		text += ": " + output
	}
	if crashes {
		text = w.Reason + ": " + text
	}
	return text
}

// pullFailure matches the result of podProblem for a pod that cannot get its image.
var pullFailure = regexp.MustCompile(`^\S+: (ErrImagePull|ImagePullBackOff|InvalidImageName|ErrImageNeverPull|RegistryUnavailable): `)

// pullProblem returns the problem of the first such pod, or "".
func (f *poolFacts) pullProblem() string {
	if i := slices.IndexFunc(f.podProblems, pullFailure.MatchString); i >= 0 {
		return f.podProblems[i]
	}
	return ""
}

// lastLines returns the last two lines of the output of a program. The last one is often only a
// hint that belongs to the error before it.
func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(len(lines)-2, 0):], " ")
}

// podCondition returns a condition of a pod, or an empty one if the pod does not have it.
func podCondition(p *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}

// SlimPod makes a pod smaller for the cache. It keeps what podProblem and protectionArgs read.
func SlimPod(o any) (any, error) {
	if p, ok := o.(*corev1.Pod); ok {
		p.ManagedFields = nil
		p.Annotations = nil
		args := protectionArgs(p)
		p.Spec = corev1.PodSpec{NodeName: p.Spec.NodeName}
		if args != nil {
			p.Spec.Containers = []corev1.Container{{Args: args}}
		}
	}
	return o, nil
}

// podChanges selects events that change the problem of a pod, and the steps of its deletion, which a scale-down waits for.
var podChanges = predicate.Funcs{
	CreateFunc: func(e event.CreateEvent) bool { return podProblem(e.Object.(*corev1.Pod)) != "" },
	UpdateFunc: func(e event.UpdateEvent) bool {
		before := e.ObjectOld.(*corev1.Pod)
		now := e.ObjectNew.(*corev1.Pod)
		return podProblem(before) != podProblem(now) || !before.DeletionTimestamp.Equal(now.DeletionTimestamp) || hasEnded(before) != hasEnded(now)
	},
}

// poolOfPod returns a request for the pool of a pod.
func poolOfPod(_ context.Context, o client.Object) []reconcile.Request {
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetLabels()[v1alpha1.LabelPool]}}}
}
