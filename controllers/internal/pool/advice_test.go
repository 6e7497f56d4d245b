package pool

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

func TestTheAdvisedCPULimitGrowsWithThePool(t *testing.T) {
	for _, c := range []struct {
		limit                 string
		replicas, maxReplicas int32
		want                  string // the advised limit
	}{
		{"99m", 3, 0, "100m"},
		{"100m", 10, 0, ""},
		{"100m", 15, 0, "150m"},
		{"150m", 15, 0, ""},
		{"150m", 3, 30, "300m"},
		{"0", 30, 0, ""},
	} {
		container := corev1.Container{Name: workload.Container}
		container.Resources.Limits = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(c.limit)}
		facts := poolFacts{workload: &workloadState{desired: c.replicas, pods: &corev1.PodSpec{Containers: []corev1.Container{container}}}}
		pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Protection: v1alpha1.ProtectionBaseline}}
		if c.maxReplicas > 0 {
			pool.Spec.Autoscaling = &v1alpha1.Autoscaling{MaxReplicas: c.maxReplicas}
		}
		got := ""
		if advice := facts.advice(pool); advice != nil {
			_, got, _ = strings.Cut(advice.Messages[0], "at least ")
			got, _, _ = strings.Cut(got, ",")
		}
		if got != c.want {
			t.Errorf("%+v: the advised limit is %q", c, got)
		}
	}
}
