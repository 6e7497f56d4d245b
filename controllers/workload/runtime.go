package workload

import (
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// goMemoryFraction is the part of the memory limit for memory that Go manages. The program itself
// and the socket buffers of the kernel need the rest.
const goMemoryFraction = 0.9

// Environment variables that the operator sets. Users set others.
const (
	variableName    = "SLUICE_NODE_NAME"
	variableCores   = "GOMAXPROCS"
	variableMemory  = "GOMEMLIMIT"
	variableLimit   = "SLUICE_MEMORY_LIMIT"
	variableDrain   = "SLUICE_DRAIN_TIME"
	variableSidecar = "SLUICE_SIDECAR_ADMIN"

	// variableCheckpoints stands for a flag, because an older enforcer refuses flags that it does not know.
	variableCheckpoints = "SLUICE_CHECKPOINTS"
)

// goRuntime returns environment variables that tell Go the resources of the container. By
// default, Go uses all cores of the node, and an eighth of each decision goes into waking idle
// ones. It also does not know the memory limit, so the kernel could kill the enforcer.
func goRuntime(r corev1.ResourceRequirements) (env []corev1.EnvVar) {
	cores := r.Requests.Cpu()
	if cores.IsZero() { // then Kubernetes requests the limit
		cores = r.Limits.Cpu()
	}
	if !cores.IsZero() {
		env = append(env, corev1.EnvVar{Name: variableCores, Value: strconv.FormatInt(cores.Value(), 10)}) // rounded up
	}
	if limit := r.Limits.Memory(); !limit.IsZero() {
		env = append(env, corev1.EnvVar{Name: variableMemory, Value: strconv.FormatInt(int64(goMemoryFraction*float64(limit.Value())), 10)})
	}
	return env
}

// actualMemoryLimit tells the enforcer the limit that its container really has, in bytes. Admission may lower the limit of a
// pod, and leave GOMEMLIMIT as it is.
func actualMemoryLimit() corev1.EnvVar {
	limit := &corev1.ResourceFieldSelector{Resource: string(corev1.ResourceLimitsMemory), Divisor: resource.MustParse("1")}
	return corev1.EnvVar{Name: variableLimit, ValueFrom: &corev1.EnvVarSource{ResourceFieldRef: limit}}
}
