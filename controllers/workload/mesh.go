package workload

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// bypassAnnotations list the ports that the sidecar of a mesh leaves alone, separated by commas. They are not set by default,
// because admission policies may forbid them.
var bypassAnnotations = map[v1alpha1.ServiceMesh][]string{
	v1alpha1.ServiceMeshIstio:   {"traffic.sidecar.istio.io/excludeInboundPorts", "traffic.sidecar.istio.io/excludeOutboundPorts"},
	v1alpha1.ServiceMeshLinkerd: {"config.linkerd.io/skip-inbound-ports", "config.linkerd.io/skip-outbound-ports"},
}

// meshVariables tells the enforcers where their Istio sidecar counts the calls that it denies.
func (in Input) meshVariables() []corev1.EnvVar {
	if in.Pool.Spec.ServiceMesh != v1alpha1.ServiceMeshIstio {
		return nil
	}
	return []corev1.EnvVar{{Name: variableSidecar, Value: "localhost:15000"}}
}
