package workload

import (
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestGossipBypassesTheServiceMesh(t *testing.T) {
	const inbound, outbound = "traffic.sidecar.istio.io/excludeInboundPorts", "traffic.sidecar.istio.io/excludeOutboundPorts"
	for name, c := range map[string]struct {
		mesh      v1alpha1.ServiceMesh
		own, want map[string]string
	}{
		"no mesh":             {},
		"Linkerd":             {v1alpha1.ServiceMeshLinkerd, nil, map[string]string{"config.linkerd.io/skip-inbound-ports": "7946", "config.linkerd.io/skip-outbound-ports": "7946"}},
		"Istio and own ports": {v1alpha1.ServiceMeshIstio, map[string]string{inbound: "7946, 9090", outbound: "5432"}, map[string]string{inbound: "7946, 9090", outbound: "5432,7946"}},
	} {
		before := maps.Clone(c.own)
		pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceMesh: c.mesh, PodAnnotations: c.own}}
		got := Input{Pool: pool}.podTemplate().Annotations
		delete(got, evictableVolumes)
		if !maps.Equal(got, c.want) || !maps.Equal(c.own, before) {
			t.Errorf("%s: the pods have the annotations %v, want %v; the pool now has %v", name, got, c.want, c.own)
		}
	}
}

func TestEnforcersWatchOnlyASidecarOfIstio(t *testing.T) {
	for mesh, want := range map[v1alpha1.ServiceMesh]bool{"": false, v1alpha1.ServiceMeshLinkerd: false, v1alpha1.ServiceMeshIstio: true} {
		pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceMesh: mesh}}
		env := (Input{Pool: pool}).podTemplate().Spec.Containers[0].Env
		if slices.ContainsFunc(env, func(v corev1.EnvVar) bool { return v.Name == variableSidecar }) != want {
			t.Errorf("with the mesh %q, the variables are %v", mesh, env)
		}
	}
}

func TestTunnelsAreOpenUnlessClientsAreRestricted(t *testing.T) {
	for allowed, want := range map[*v1alpha1.AllowedClients]int{nil: 2, {}: 0} {
		in := Input{Pool: pool("default", v1alpha1.EnforcerPoolSpec{AllowedClients: allowed})}
		open := 0
		for _, rule := range in.networkPolicy().Spec.Ingress {
			for _, p := range rule.Ports {
				if number := p.Port.IntValue(); rule.From == nil && (number == 4143 || number == 15008) {
					open++
				}
			}
		}
		if open != want {
			t.Errorf("with allowedClients %v, %d tunnels are open, want %d", allowed, open, want)
		}
	}
}
