package attach

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

// istioHook returns the spec of the hook that the Gateway istio gets.
func (w *world) istioHook() string {
	w.plan()
	return w.Hooks[hook.EnvoyFilterKind.Kind].Items[types.NamespacedName{Namespace: "shop", Name: hook.Name("istio")}].Spec
}

func TestIstiosHookBelievesOnlyValidCertificates(t *testing.T) {
	const insecure = "{validation: {mode: AllowInsecureFallback}}"
	for tls, checksItself := range map[string]bool{
		"{}": true,
		"{frontend: {default: {validation: {mode: AllowValidOnly}}}}": false,
		"{frontend: {default: " + insecure + "}}":                     true,
		"{frontend: {perPort: [{port: 443, tls: " + insecure + "}]}}": true,
	} {
		w := newWorld(t)
		w.Gateways = with(w, w.Gateways, GatewayOf, "{kind: Gateway, metadata: {namespace: shop, name: istio}, spec: {gatewayClassName: istio, tls: "+tls+"}}")
		if spec := w.istioHook(); strings.Contains(spec, "peer_certificate_valid") != checksItself || !strings.Contains(spec, "uri_san_peer") {
			t.Errorf("with tls %s, the hook is %s", tls, spec)
		}
	}
}

func TestIstiosHookReachesAPoolWithSidecarsThroughTheMesh(t *testing.T) {
	const outbound = `"outbound|8081||sluice.sluice-system.svc.corp.example"`
	for name, tc := range map[string]struct {
		change func(*Pool)
		want   string // the clusters in their order, or "" if there is only one
	}{
		"sidecars":    {func(*Pool) {}, outbound + `,"sluice-mtls","sluice-direct"`},
		"its own TLS": {func(p *Pool) { p.Spec.TLS = &v1alpha1.TLS{} }, `"sluice-direct","sluice-tunnel"`},
		"undeclared sidecars": {func(p *Pool) {
			p.Spec.ServiceMesh = ""
			p.HasIstioSidecars = true
		}, outbound},
		"another mesh": {func(p *Pool) { p.Spec.ServiceMesh = v1alpha1.ServiceMeshLinkerd }, ""},
		"no pods":      {func(p *Pool) { p.GRPC = Address{"127.0.0.1", 1} }, ""},
	} {
		w := newWorld(t)
		pool := &w.Pools[0]
		pool.Spec.ServiceMesh = v1alpha1.ServiceMeshIstio
		pool.ClusterDomain = "corp.example"
		pool.CA = "PEM"
		tc.change(pool)
		if spec := w.istioHook(); !strings.Contains(spec, tc.want) || strings.Contains(spec, outbound) != (tc.want != "") {
			t.Errorf("%s: the hook is %s", name, spec)
		}
	}
}

func TestIstiosMTLSIsNotMistakenForThePoolsTLS(t *testing.T) {
	w := newWorld(t)
	pool := &w.Pools[0]
	pool.Spec.ServiceMesh = v1alpha1.ServiceMeshIstio
	before := w.istioHook()
	pool.Spec.TLS = &v1alpha1.TLS{Mode: v1alpha1.TLSPermissive}
	pool.CA = "PEM"
	if after := w.istioHook(); after != before {
		t.Errorf("the old enforcers have no TLS yet, but the hook changes to %s", after)
	}
}

func TestIstiosHookStaysWhileAPoolHasNoPods(t *testing.T) {
	w := newWorld(t)
	pool := &w.Pools[0]
	for _, sidecars := range []bool{false, true, false} {
		pool.HasPods = true
		pool.HasIstioSidecars = sidecars
		before := w.istioHook()
		if strings.Contains(before, "sluice-mtls") != sidecars {
			t.Errorf("sidecars %v: the hook is %s", sidecars, before)
		}
		pool.HasPods = false
		pool.HasIstioSidecars = false
		if w.istioHook() != before {
			t.Errorf("sidecars %v: the hook changes when the last pod goes", sidecars)
		}
	}
}
