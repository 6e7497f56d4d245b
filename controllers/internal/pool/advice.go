package pool

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// minCPULimit returns the lowest limit with which a pool recovers from a stall or a change reliably. With less, enforcers can go on
// declaring each other lost.
func minCPULimit(replicas int32) resource.Quantity {
	const least, perReplica = 100, 10 // millicores
	return *resource.NewMilliQuantity(max(least, perReplica*int64(replicas)), resource.DecimalSI)
}

// mostReplicas returns how many enforcers a pool can have with its present settings.
func (f *poolFacts) mostReplicas(pool *v1alpha1.EnforcerPool) int32 {
	switch {
	case pool.Spec.Autoscaling != nil:
		return pool.Spec.Autoscaling.MaxReplicas
	case f.workload != nil:
		return f.workload.desired
	}
	return 0
}

// advice returns the risks in the settings of a pool, or nil. It is not a condition, because tools would read one as bad health.
func (f *poolFacts) advice(pool *v1alpha1.EnforcerPool) *v1alpha1.Advice {
	var names, messages []string
	advise := func(name, message string) {
		names = append(names, name)
		messages = append(messages, name+": "+message)
	}
	if f.hasQuotas && f.lacksStorage(pool) {
		advise("NoStorage", "quotas reset if all enforcers stop at once; "+howToStore(pool))
	}
	if !pool.Spec.Protection.AtLeastBaseline() {
		advise(v1alpha1.ReasonOpen, "whoever reaches the enforcers can reset or refund any quota; set spec.protection to Baseline")
	}
	least := minCPULimit(f.mostReplicas(pool))
	if limit := cpuLimitOf(f.workload); !limit.IsZero() && limit.Cmp(least) < 0 {
		advise("LowCPULimit", fmt.Sprintf("with a CPU limit of %s, enforcers can lose contact and stop counting together; "+
			"raise spec.resources.limits.cpu to at least %s, or remove it", &limit, &least))
	}
	if len(names) == 0 {
		return nil
	}
	return &v1alpha1.Advice{Summary: strings.Join(names, ","), Messages: messages}
}

// cpuLimitOf returns the CPU limit of the enforcers of a workload, which may be nil. It is zero without one.
func cpuLimitOf(w *workloadState) resource.Quantity {
	if w != nil && w.pods != nil {
		for i := range w.pods.Containers {
			if c := &w.pods.Containers[i]; c.Name == workload.Container {
				return c.Resources.Limits[corev1.ResourceCPU]
			}
		}
	}
	return resource.Quantity{}
}
