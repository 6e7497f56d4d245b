package workload

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestSecurityContextsKeepTheRestrictions(t *testing.T) {
	_, wantPod, want := deploymentOf(v1alpha1.EnforcerPoolSpec{})
	wantPod.SecurityContext.RunAsUser = nil
	wantPod.SecurityContext.RunAsGroup = nil
	wantPod.SecurityContext.FSGroup = nil
	want.SecurityContext.ReadOnlyRootFilesystem = new(false)

	_, pod, c := deploymentOf(v1alpha1.EnforcerPoolSpec{
		PodSecurityContext: &corev1.PodSecurityContext{},
		SecurityContext:    &corev1.SecurityContext{ReadOnlyRootFilesystem: new(false)},
	})
	if diff := cmp.Diff(wantPod.SecurityContext, pod.SecurityContext) + cmp.Diff(want.SecurityContext, c.SecurityContext); diff != "" {
		t.Errorf("security contexts (-want +got):\n%s", diff)
	}
}

func TestKeysAreReadableWithoutAnFSGroup(t *testing.T) {
	for want, context := range map[int32]*corev1.PodSecurityContext{0o440: nil, 0o444: {}} {
		_, pod, _ := deploymentOf(v1alpha1.EnforcerPoolSpec{PodSecurityContext: context, TLS: &v1alpha1.TLS{SecretName: "tls"}})
		gossip := *pod.Volumes[1].Secret.DefaultMode
		tls := *pod.Volumes[2].Projected.DefaultMode
		if gossip != want || tls != want {
			t.Errorf("with %v the modes are %o and %o, want %o", context, gossip, tls, want)
		}
	}
}
