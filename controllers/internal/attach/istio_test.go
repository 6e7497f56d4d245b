package attach

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/hook"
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
