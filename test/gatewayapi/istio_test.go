package gatewayapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/test/frontends"
)

// This file stands in for Istio's controller: it accepts routes, and configures a real Envoy with the manager's EnvoyFilter.

const acceptedByIstio = `{"status": {"parents": [{"parentRef": {"name": "istio"}, "controllerName": "istio.io/gateway-controller", "conditions": [
	{"type": "Accepted", "status": "True", "reason": "Accepted", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}]}}`

func (w *world) startBehindIstio(policies string, app http.Handler) (*frontends.Subject, error) {
	w.kubectl("delete", "-n", "shop", "httproute", "--all") // or Traefik would go on writing their status
	w.applyProbedRoutes(istioGateway, "[]")
	for _, route := range []string{frontends.CartRoute, frontends.OrdersRoute} {
		w.kubectl("patch", "-n", "shop", "httproute/"+route, "--subresource=status", "--type=merge", "-p", acceptedByIstio)
	}
	address := w.freeAddress()
	config := filepath.Join(w.stage.Dir, "envoy.json")
	w.must(os.WriteFile(config, w.istioConfig(address), 0o600))
	path := w.run(root+"/hack/proxies/install.sh", "envoy")
	envoy, err := w.stage.Start("envoy", nil, path, proxytest.EnvoyCommand(proxytest.Site{}, config)...)
	if err != nil {
		return nil, err
	}
	subject := w.beginRun(address, policies, app)
	subject.Stop = func() {
		envoy.Kill()
		w.endRun()
	}
	return subject, nil
}

// istioConfig returns the configuration of an Envoy that listens at an address.
func (w *world) istioConfig(address string) []byte {
	var routes []envoytest.Object
	for _, rule := range frontends.Rules {
		routes = append(routes, envoytest.Object{
			"name":  cmp.Or(rule.Name, fmt.Sprintf("shop.%s.%d", rule.Route, rule.Index)),
			"match": envoytest.Object{"prefix": rule.Path},
			"route": envoytest.Object{"cluster": "app", "timeout": "0s"},
		})
	}
	authentication := frontends.VerifyTokens("payload") // as for a RequestAuthentication
	listener := envoytest.Listener(address, routes, authentication, w.istioPatch("HTTP_FILTER"))
	w.must(frontends.AcceptCertificates(listener, capability.Istio))
	config := envoytest.Bootstrap(w.freeAddress(), []envoytest.Object{listener}, envoytest.Cluster("app", w.probed.address), w.istioPatch("CLUSTER"))
	text, err := json.Marshal(config)
	w.must(err)
	return text
}

// istioPatch returns what the manager's EnvoyFilter adds at one place.
func (w *world) istioPatch(applyTo string) (value envoytest.Object) {
	filter := "envoyfilter/" + hook.Name(istioGateway)
	w.kubectl("wait", "-n", "shop", filter, "--for=create", "--timeout=2m")
	text := w.kubectl("get", "-n", "shop", filter, "-o", fmt.Sprintf("jsonpath={.spec.configPatches[?(@.applyTo==%q)].patch.value}", applyTo))
	w.must(json.Unmarshal([]byte(text), &value))
	return value
}
