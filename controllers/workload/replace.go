package workload

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Kinds of the workload, which runs the pods of a pool. Both kinds can exist at the same time while
// the pool changes from one to the other.
const (
	KindDeployment  = "Deployment"
	KindStatefulSet = "StatefulSet"
)

// Kind returns the kind of the workload that a pool needs.
func Kind(pool *v1alpha1.EnforcerPool) string {
	if pool.HasVolumes() {
		return KindStatefulSet
	}
	return KindDeployment
}

// RunsPods reports whether an object is the workload of a pool.
func RunsPods(o client.Object) bool {
	switch o.(type) {
	case *appsv1.Deployment, *appsv1.StatefulSet:
		return true
	}
	return false
}

func (in Input) workload() client.Object {
	if !in.Pool.HasVolumes() {
		return in.deployment()
	}
	return in.statefulSet()
}

// Replaced is what a new workload takes over from the one that it replaces.
type Replaced struct {
	Replicas  int32
	Variables []corev1.EnvVar // set by users in the workload, and not in spec.env
}

// UserVariables returns the environment variables that users set for the enforcers of a workload.
// A new workload needs them from its start: enforcers with different options can count one client
// as two.
func UserVariables(pod *corev1.PodSpec) (all []corev1.EnvVar) {
	for _, c := range pod.Containers {
		for _, v := range c.Env {
			if c.Name == Container && !slices.Contains([]string{variableName, variableCores, variableMemory, variableLimit, variableDrain, variableSidecar, variableCheckpoints}, v.Name) {
				all = append(all, v)
			}
		}
	}
	return all
}

func (in Input) replacedVariables() []corev1.EnvVar {
	if !in.New || in.Replaced == nil {
		return nil
	}
	return in.Replaced.Variables
}
