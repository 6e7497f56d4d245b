package workload

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func stored(spec v1alpha1.EnforcerPoolSpec) *v1alpha1.EnforcerPool {
	spec.Storage = &v1alpha1.Storage{Size: resource.MustParse("2Gi"), StorageClassName: new("fast")}
	return pool("default", spec)
}

// The pods of both workloads are in one pool, and share their counts during a change from one to
// the other. So they may differ only in what belongs to the volume, and in their memory.
func TestStorageAddsOnlyAVolume(t *testing.T) {
	spec := v1alpha1.EnforcerPoolSpec{Resources: &corev1.ResourceRequirements{}}
	with := Input{Pool: stored(spec), Image: "enforcer:1"}.statefulSet()
	without := Input{Pool: pool("default", spec), Image: "enforcer:1"}.deployment()
	if diff := cmp.Diff(without.Spec.Selector, with.Spec.Selector); diff != "" {
		t.Errorf("selector (-without +with):\n%s", diff)
	}
	want := without.Spec.Template
	c := &want.Spec.Containers[0]
	c.Args = append(c.Args, "--storage=/var/lib/sluice-counts")
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "counts", MountPath: "/var/lib/sluice-counts"})
	for i := range want.Spec.TopologySpreadConstraints {
		want.Spec.TopologySpreadConstraints[i].MatchLabelKeys = []string{"controller-revision-hash"}
	}
	want.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.MatchLabelKeys = []string{"controller-revision-hash"}
	if diff := cmp.Diff(want, with.Spec.Template); diff != "" {
		t.Errorf("pods (-want +got):\n%s", diff)
	}
}

func TestStorageNeedsMemory(t *testing.T) {
	memory := func(p *v1alpha1.EnforcerPool) string {
		limits := Input{Pool: p}.resources().Limits
		return limits.Memory().String()
	}
	if without, with := memory(pool("default", v1alpha1.EnforcerPoolSpec{})), memory(stored(v1alpha1.EnforcerPoolSpec{})); without != "905Mi" || with != "1191Mi" {
		t.Errorf("a limit of %s without storage and %s with it, want 905Mi and 1191Mi", without, with)
	}
}

func TestTheVolumeOfAnEnforcer(t *testing.T) {
	s := Input{Pool: stored(v1alpha1.EnforcerPoolSpec{})}.statefulSet().Spec
	if len(s.VolumeClaimTemplates) != 1 {
		t.Fatalf("%d volumes, want one", len(s.VolumeClaimTemplates))
	}
	claim := s.VolumeClaimTemplates[0]
	if size := claim.Spec.Resources.Requests.Storage(); size.String() != "2Gi" || *claim.Spec.StorageClassName != "fast" {
		t.Errorf("a volume of %s and class %s, want those in the spec", size, *claim.Spec.StorageClassName)
	}
	if p := s.PersistentVolumeClaimRetentionPolicy; p.WhenDeleted != "Retain" || p.WhenScaled != "Retain" {
		t.Errorf("the counts do not outlive their pods: %+v", p)
	}
}

func TestTheAutoscalerScalesTheStatefulSet(t *testing.T) {
	wanted, _ := Objects(Input{Pool: stored(v1alpha1.EnforcerPoolSpec{Autoscaling: &v1alpha1.Autoscaling{MaxReplicas: 9}})})
	target := wanted[len(wanted)-1].(*autoscalingv2.HorizontalPodAutoscaler).Spec.ScaleTargetRef
	if target.Kind != "StatefulSet" || target.Name != "default-enforcers" {
		t.Errorf("it scales %s %s", target.Kind, target.Name)
	}
	for _, o := range wanted {
		if _, ok := o.(*appsv1.Deployment); ok {
			t.Error("the pool still has a Deployment")
		}
	}
}

// A new workload has as many enforcers as the old one, with the variables that users set.
func TestANewWorkloadReplacesTheOldOne(t *testing.T) {
	hops := corev1.EnvVar{Name: "SLUICE_TRUSTED_HOPS", Value: "1"}
	old := Input{Pool: pool("default", v1alpha1.EnforcerPoolSpec{})}.deployment().Spec.Template.Spec
	old.Containers[0].Env = append(old.Containers[0].Env, hops)
	old.Containers = append(old.Containers, corev1.Container{Name: "shell", Env: []corev1.EnvVar{{Name: "HOME"}}})
	variables := UserVariables(&old)
	if diff := cmp.Diff([]corev1.EnvVar{hops}, variables); diff != "" {
		t.Fatalf("variables of users (-want +got):\n%s", diff)
	}

	in := Input{Pool: stored(v1alpha1.EnforcerPoolSpec{}), New: true, Replaced: &Replaced{Replicas: 7, Variables: variables}}
	s := in.statefulSet()
	if *s.Spec.Replicas != 7 || !slices.Contains(s.Spec.Template.Spec.Containers[0].Env, hops) {
		t.Errorf("%d enforcers with %v, want seven with %v", *s.Spec.Replicas, s.Spec.Template.Spec.Containers[0].Env, hops)
	}
	in.Pool.Spec.Replicas = new(int32(4))
	if n := *in.statefulSet().Spec.Replicas; n != 4 {
		t.Errorf("%d enforcers, want the number in the spec", n)
	}
	in.Pool.Spec.Replicas = nil
	in.New = false
	if s := in.statefulSet(); s.Spec.Replicas != nil || slices.Contains(s.Spec.Template.Spec.Containers[0].Env, hops) {
		t.Error("the operator owns fields that users and autoscalers change")
	}
}
