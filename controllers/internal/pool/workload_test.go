package pool

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy"
)

// deployment returns the state of a Deployment with three desired pods, and with these numbers of pods.
func deployment(replicas, updated, ready int32, conditions ...appsv1.DeploymentCondition) *workloadState {
	d := &appsv1.Deployment{
		Spec:   appsv1.DeploymentSpec{Replicas: new(int32(3))},
		Status: appsv1.DeploymentStatus{ObservedGeneration: 2, Replicas: replicas, UpdatedReplicas: updated, ReadyReplicas: ready, Conditions: conditions},
	}
	d.Name = "default-enforcers"
	d.Generation = 2
	return deploymentState(d)
}

func poolStatusOf(facts poolFacts) (*v1alpha1.EnforcerPool, v1alpha1.EnforcerPoolStatus) {
	pool := &v1alpha1.EnforcerPool{}
	pool.Name = "default"
	pool.Generation = 4
	facts.published = &publication{document: &policy.Document{Pool: "default"}, digest: "new"}
	for _, name := range []string{"a", "b", "c"} {
		facts.Enforcers = append(facts.Enforcers, observe.Enforcer{Name: name, Digest: "new"})
	}
	return pool, poolStatus(pool, facts, fixture.Day)
}

// stuck is a rollout that exceeded its deadline.
var stuck = poolFacts{podProblems: []string{"e-1: Pending"}, workload: deployment(3, 3, 0, appsv1.DeploymentCondition{
	Type: appsv1.DeploymentProgressing, Status: corev1.ConditionFalse, Reason: "ProgressDeadlineExceeded", Message: "it timed out",
})}

func TestPoolStatusOfTheWorkload(t *testing.T) {
	late := deployment(3, 3, 3)
	late.observed = false
	type want struct{ progressing, available, ready string }
	tests := map[string]struct {
		facts poolFacts
		want  want
	}{
		"complete": {
			poolFacts{workload: deployment(3, 3, 3)},
			want{"True RolledOut: 3 of 3 enforcers match the spec", "True Available: 3 of 3 enforcers are ready", "True Ready: 3 of 3 enforcers run the published document"},
		},
		"no Deployment yet": {
			poolFacts{},
			want{"True RollingOut: the Deployment is being created", "False Unavailable: the Deployment does not exist yet", "False RollingOut: the Deployment is being created"},
		},
		"a rollout": {
			poolFacts{workload: deployment(4, 2, 3)},
			want{
				"True RollingOut: 2 of 3 enforcers match the spec; 2 old ones still run", "True Available: 3 of 3 enforcers are ready",
				"False RollingOut: 2 of 3 enforcers match the spec; 2 old ones still run",
			},
		},
		"a rollout that has not started": {
			poolFacts{workload: late},
			want{
				"True RollingOut: the Deployment has changed, and Kubernetes has not counted its pods yet", "True Available: 3 of 3 enforcers are ready",
				"False RollingOut: the Deployment has changed, and Kubernetes has not counted its pods yet",
			},
		},
		"a pod is lost": {
			poolFacts{workload: deployment(3, 3, 2)},
			want{"True RolledOut: 3 of 3 enforcers match the spec", "False Unavailable: 2 of 3 enforcers are ready", "False Unavailable: 2 of 3 enforcers are ready"},
		},
		"a rollout that is stuck": {
			stuck,
			want{
				"False Stuck: 3 of 3 enforcers match the spec; Deployment default-enforcers: it timed out; e-1: Pending", "False Unavailable: 0 of 3 enforcers are ready; e-1: Pending",
				"False Stuck: 3 of 3 enforcers match the spec; Deployment default-enforcers: it timed out; e-1: Pending",
			},
		},
		"the quota allows no pods": {
			poolFacts{workload: deployment(0, 0, 0, appsv1.DeploymentCondition{
				Type: appsv1.DeploymentReplicaFailure, Status: corev1.ConditionTrue, Message: "exceeded quota",
			})},
			want{
				"True RollingOut: 0 of 3 enforcers match the spec; pods cannot be created: exceeded quota", "False Unavailable: 0 of 3 enforcers are ready",
				"False RollingOut: 0 of 3 enforcers match the spec; pods cannot be created: exceeded quota",
			},
		},
		"pods that are not ready are named": {
			poolFacts{workload: deployment(4, 1, 2), podProblems: []string{"e-1: Pending", "e-2: ErrImagePull", "e-3: Evil", "e-4: Worse"}},
			want{
				"True RollingOut: 1 of 3 enforcers match the spec; 3 old ones still run; e-1: Pending; e-2: ErrImagePull; e-3: Evil; and 1 more",
				"False Unavailable: 2 of 3 enforcers are ready; e-1: Pending; e-2: ErrImagePull; e-3: Evil; and 1 more",
				"False RollingOut: 1 of 3 enforcers match the spec; 3 old ones still run; e-1: Pending; e-2: ErrImagePull; e-3: Evil; and 1 more",
			},
		},
		"problems of surplus pods are ignored": {
			poolFacts{workload: deployment(3, 3, 3), podProblems: []string{"e-1: Pending"}},
			want{"True RolledOut: 3 of 3 enforcers match the spec", "True Available: 3 of 3 enforcers are ready", "True Ready: 3 of 3 enforcers run the published document"},
		},
		"the API server rejects an object": {
			poolFacts{workload: deployment(3, 3, 3), workloadError: errors.New("apply Service sluice: forbidden")},
			want{"False BuildFailed: apply Service sluice: forbidden", "True Available: 3 of 3 enforcers are ready", "False BuildFailed: apply Service sluice: forbidden"},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			_, s := poolStatusOf(tc.facts)
			got := want{
				fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionProgressing), fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionAvailable),
				fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionReady),
			}
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(want{})); diff != "" {
				t.Errorf("status (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWorkloadStatus(t *testing.T) {
	pool, s := poolStatusOf(poolFacts{workload: deployment(5, 4, 3)})
	want := &v1alpha1.WorkloadStatus{
		Desired: 3, Replicas: 5, Updated: 4, Ready: 3,
		Selector: "app.kubernetes.io/component=enforcer,app.kubernetes.io/name=sluice,sluice.dev/pool=default",
	}
	if diff := cmp.Diff(want, s.Workload); diff != "" {
		t.Errorf("workload (-want +got):\n%s", diff)
	}

	// With spec.serviceName, the conditions about the Deployment disappear.
	pool.Status = s
	pool.Spec.ServiceName = "theirs"
	s = poolStatus(pool, poolFacts{}, fixture.Day)
	if s.Workload != nil || len(s.Conditions) != 4 {
		t.Errorf("workload %v, conditions %v; want Published, Ready, Protected and Reconciling only", s.Workload, s.Conditions)
	}
}

func TestPoolStatusFollowsKstatus(t *testing.T) {
	for name, tc := range map[string]struct {
		generation int64 // of the object; the status is for generation 4
		facts      poolFacts
		want       status.Status
	}{
		"a complete pool is current":    {4, poolFacts{workload: deployment(3, 3, 3)}, status.CurrentStatus},
		"a rollout is in progress":      {4, poolFacts{workload: deployment(4, 2, 3)}, status.InProgressStatus},
		"a stuck rollout has failed":    {4, stuck, status.FailedStatus},
		"a changed pool is in progress": {5, poolFacts{workload: deployment(3, 3, 3)}, status.InProgressStatus},
	} {
		t.Run(name, func(t *testing.T) {
			pool, s := poolStatusOf(tc.facts)
			pool.Status = s
			pool.Generation = tc.generation
			object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(pool)
			if err != nil {
				t.Fatal(err)
			}
			got, err := status.Compute(&unstructured.Unstructured{Object: object})
			if err != nil || got.Status != tc.want {
				t.Errorf("kstatus says %v, %v; want %s", got, err, tc.want)
			}
		})
	}
}

func TestTheImageChangesWhenARolloutIsComplete(t *testing.T) {
	applied := func(w *workloadState) *workloadState { return w.after(appliedVersion{generation: 2}, "new") }
	off := deployment(0, 0, 0)
	off.desired = 0
	for name, tc := range map[string]struct {
		workload *workloadState
		service  string
		want     string
	}{
		"complete":                    {workload: applied(deployment(3, 3, 3)), want: "new"},
		"complete with storage":       {workload: applied(stateOf(statefulSet(3, 3, 3))), want: "new"},
		"scaled to 0":                 {workload: applied(off), want: "new"},
		"no workload":                 {want: "old"},
		"just applied":                {workload: deployment(3, 3, 3).after(appliedVersion{generation: 3}, "new"), want: "old"},
		"an old enforcer is left":     {workload: applied(deployment(4, 3, 4)), want: "old"},
		"a new enforcer is not ready": {workload: applied(deployment(3, 3, 2)), want: "old"},
		"the old workload still runs": {workload: applied(stateOf(statefulSet(3, 3, 3))).with(deployment(3, 3, 3)), want: "old"},
		"the user runs the enforcers": {service: "theirs"},
	} {
		pool := &v1alpha1.EnforcerPool{}
		pool.Spec.ServiceName = tc.service
		pool.Status.Image = "old"
		if got := poolStatus(pool, poolFacts{workload: tc.workload}, fixture.Day).Image; got != tc.want {
			t.Errorf("%s: image %q, want %q", name, got, tc.want)
		}
	}
}
