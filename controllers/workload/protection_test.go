package workload

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestCallersReachOnlyThePodsOfAProtectedPool(t *testing.T) {
	spec := v1alpha1.EnforcerPoolSpec{Protection: v1alpha1.ProtectionOpen, Callers: []v1alpha1.Caller{
		{ServiceAccount: &v1alpha1.ServiceAccountRef{Namespace: "edge", Name: "envoy"}, Namespaces: []v1alpha1.CallerNamespace{"*"}},
		{CertificateName: "spiffe://example.org/nginx", Namespaces: []v1alpha1.CallerNamespace{"shop", "blog"}},
	}}
	_, _, plain := deploymentOf(v1alpha1.EnforcerPoolSpec{})
	others := slices.Clip(plain.Args[:len(plain.Args)-1])
	if _, _, open := deploymentOf(spec); !slices.Equal(open.Args, append(others, "--protection=Open")) {
		t.Errorf("an open pool has the args %q", open.Args)
	}
	spec.Protection = v1alpha1.ProtectionRestricted
	_, _, c := deploymentOf(spec)
	want := append(others, "--protection=Restricted", "--callers=serviceaccount:edge/envoy=*", "--callers=certificate:spiffe://example.org/nginx=shop,blog")
	if diff := cmp.Diff(want, c.Args); diff != "" {
		t.Errorf("args (-want +got):\n%s", diff)
	}
}
