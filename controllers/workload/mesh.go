package workload

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// bypassAnnotations list the ports that the sidecar of a mesh leaves alone, separated by commas. They are not set by default,
// because admission policies may forbid them.
var bypassAnnotations = map[v1alpha1.ServiceMesh][]string{
	v1alpha1.ServiceMeshIstio:   {"traffic.sidecar.istio.io/excludeInboundPorts", "traffic.sidecar.istio.io/excludeOutboundPorts"},
	v1alpha1.ServiceMeshLinkerd: {"config.linkerd.io/skip-inbound-ports", "config.linkerd.io/skip-outbound-ports"},
}

// podAnnotations returns spec.podAnnotations, and adds the gossip port to the ports that bypass spec.serviceMesh.
func (in Input) podAnnotations() map[string]string {
	spec := &in.Pool.Spec
	gossip := strconv.Itoa(numberGossip)
	if spec.ServiceMesh == "" {
		return spec.PodAnnotations
	}
	all := map[string]string{}
	maps.Copy(all, spec.PodAnnotations)
	for _, name := range bypassAnnotations[spec.ServiceMesh] {
		ports := strings.FieldsFunc(all[name], func(r rune) bool { return r == ',' || r == ' ' })
		if !slices.Contains(ports, gossip) {
			all[name] = strings.Join(append(ports, gossip), ",")
		}
	}
	return all
}

// meshVariables tells the enforcers where their Istio sidecar counts the calls that it denies.
func (in Input) meshVariables() []corev1.EnvVar {
	if in.Pool.Spec.ServiceMesh != v1alpha1.ServiceMeshIstio {
		return nil
	}
	return []corev1.EnvVar{{Name: variableSidecar, Value: "localhost:15000"}}
}
