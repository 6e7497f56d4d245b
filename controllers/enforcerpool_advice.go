package controllers

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// minCPULimit is the lowest limit with which a pool recovers from a stall reliably. With less, enforcers can go on declaring
// each other lost.
var minCPULimit = resource.MustParse("100m")

// advice returns the risks in the settings of a pool, or nil. It is no condition, so that no tool can take it for bad health.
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
	if limit := cpuLimitOf(f.workload); !limit.IsZero() && limit.Cmp(minCPULimit) < 0 {
		advise("LowCPULimit", fmt.Sprintf("with a CPU limit of %s, enforcers can lose contact and stop counting together; "+
			"raise spec.resources.limits.cpu to at least %s, or remove it", &limit, new(minCPULimit)))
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
