package schemas

import (
	"bytes"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/format/hook"
)

func TestHooksFitTheirTypes(t *testing.T) {
	g := &gatewayv1.Gateway{
		ObjectMeta: metav1.ObjectMeta{Namespace: "edge", Name: "public"},
		Spec:       gatewayv1.GatewaySpec{GatewayClassName: "eg", Listeners: []gatewayv1.Listener{{Name: "secure", Port: 443, Protocol: gatewayv1.HTTPSProtocolType}}},
	}
	alone := hook.EnvoyGateway{Gateway: g}
	merged := hook.EnvoyGateway{Gateway: g, Merged: []*gatewayv1.Gateway{g}}
	plain := hook.Pool{Service: "sluice.sluice-system.svc"}
	secure := hook.Pool{Service: plain.Service, Enforcers: "default-enforcers.sluice-system.svc", CA: "PEM"}
	meshed := hook.Pool{Service: plain.Service, MeshHost: plain.Service + ".cluster.local", Namespace: "sluice-system"}
	route := hook.Route{Kind: "HTTPRoute", Namespace: "shop", Name: "cart", Gateways: []string{"edge/public"}}
	behind := route
	behind.TrustedHops = 1
	parts := hook.Middlewares("sluice-cart", behind, plain)
	for _, c := range []struct {
		object       *unstructured.Unstructured
		right, wrong string // a mistake that the check must find
	}{
		{alone.Patch(plain, hook.Options{OnFailure: hook.Admit}), "allow_mode_override", "mode_override"},
		{alone.Patch(secure, hook.Options{OnFailure: hook.Deny}), `"san_type":"DNS"`, `"san_type":0`},
		{alone.Patch(plain, hook.Options{MaxWait: time.Second}), "connection_window", "window"},
		{hook.EnvoyFilter(g, plain, hook.Options{MaxWait: time.Second}), "connection_window", "window"},
		{merged.Patch(plain, hook.Options{}), "cel_expr_parsed", "parsed"},
		{merged.Confirmation(merged.Patch(plain, hook.Options{}), merged.Ports()), "jsonPath", "jsonpath"},
		{hook.EnvoyFilter(g, plain, hook.Options{OnFailure: hook.Admit, MaxWait: 1500 * time.Millisecond}), "subFilter", "filter"},
		{hook.EnvoyFilter(g, secure, hook.Options{OnFailure: hook.Deny}), "max_requests", "max_streams"},
		{hook.EnvoyFilter(g, meshed, hook.Options{}), "initial_fetch_timeout", "fetch_timeout"},
		{hook.Middlewares("sluice-cart", route, plain)[0], "address", "url"},
		{parts[0], "customRequestHeaders", "requestHeaders"},
		{parts[1], "authResponseHeaders", "responseHeaders"},
		{parts[2], "middlewares", "links"},
	} {
		document, err := c.object.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		if err := checkObject(document); err != nil {
			t.Errorf("%s: %v", c.object.GetKind(), err)
		}
		if checkObject(bytes.ReplaceAll(document, []byte(c.right), []byte(c.wrong))) == nil {
			t.Errorf("%s passes with %s for %s", c.object.GetKind(), c.wrong, c.right)
		}
	}
}
