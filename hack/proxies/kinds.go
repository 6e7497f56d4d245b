package main

import (
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// These facts are missing for some proxies.
const (
	factQuotaOn200 = "200 has RateLimit"
	factAnyHeader  = "limit by cookie"
	factIPv6       = "limit by IPv6 address"
	factProblem    = "429 has a problem+json body"
	factRepeated   = "a header with two values gets 400"
)

// ownPage is the reason why a proxy lacks factProblem.
const ownPage = "nginx answers with its own HTML page"

// needsSnippets is the reason why ingress-nginx never fails open.
const needsSnippets = "it would need snippet annotations, with which every author of an Ingress can configure nginx"

// decidesItself is the reason why the module never fails closed after its start.
const decidesItself = "it goes on deciding, with the last policies and its own counts"

// makesNoCall is the reason why the module needs no credentials.
const makesNoCall = "it makes no call: with the gossip key it is a member of the pool"

// proxies are the proxies of docs/proxies.md that run here.
var proxies = []proxy{
	{
		name: "nginx", program: "nginx", files: []string{"nginx.conf"}, waits: true,
		place:     proxytest.PlaceNginx,
		generator: proxyconfig.Nginx,
		wrapper:   proxytest.NginxMain,
		ownH2:     true,
		command:   proxytest.NginxCommand,
		lacks:     map[string]string{factProblem: ownPage},
	},
	{
		name: "ingress-nginx", program: "nginx", files: []string{"ingress-nginx.yaml"},
		place: func(at site) []string {
			return []string{"sluice.sluice-system.svc.cluster.local:8080", at.Enforcers[0].HTTP}
		},
		wrapper: ingressMain,
		ownH2:   true,
		command: proxytest.NginxCommand,
		lacks: map[string]string{
			factProblem: ownPage, factHangOpen: needsSnippets, factGoneOpen: needsSnippets,
			factRestart: "the controller knows one address; in a cluster its Service leads to an enforcer that is ready",
		},
	},
	{
		name: "HAProxy", program: "haproxy", files: []string{"haproxy.cfg", "haproxy.lua"}, waits: true,
		place: func(at site) []string {
			return append(at.EnforcerHTTP(), "app:8080", at.App, "/etc/haproxy", at.Dir, "abns@sluice", "abns@sluice-"+at.Port(),
				"bind :::80 v4v6", "bind "+at.V4+ifAny(",%s", strings.NewReplacer("[", "", "]", "").Replace(at.V6)))
		},
		generator: proxyconfig.HAProxy,
		command:   func(_ site, file string) []string { return []string{"-db", "-f", file} },
	},
	{
		name: "Caddy", program: "caddy", files: []string{"Caddyfile"}, waits: true,
		place: func(at site) []string {
			_, port, _ := net.SplitHostPort(at.Inner)
			return append(at.EnforcerHTTP(), "app:8080", at.App, ":8079", ":"+port, ":80 {", ":"+at.Port()+" {")
		},
		generator: proxyconfig.Caddy,
		rotates:   true,
		wrapper:   caddyMain,
		command:   func(_ site, file string) []string { return []string{"run", "--adapter", "caddyfile", "--config", file} },
	},
	{
		name: "Traefik", program: "traefik", files: []string{"traefik.yaml", "traefik-dynamic.yaml"}, waits: true,
		place: func(at site) []string {
			return append(at.EnforcerHTTP(), "app:8080", at.App, ":80\"", at.V4+"\"", "127.0.0.1:8079", at.Inner, "/etc/traefik", at.Dir)
		},
		generator: proxyconfig.Traefik,
		command:   func(_ site, file string) []string { return []string{"--configFile=" + file} },
		lacks: map[string]string{
			factQuotaOn200: "forwardAuth adds no field to the answer of the application",
			factIPv6:       "an entry point has one address, which is an IPv4 address here",
		},
	},
	{
		name: "Envoy", program: "envoy", files: []string{"envoy.yaml"},
		place:   placeEnvoy,
		closed:  [2]string{"failure_mode_deny: false", "failure_mode_deny: true"},
		rotates: true, hidesRefusals: true,
		command: proxytest.EnvoyCommand,
		lacks: map[string]string{
			factQuotaOn200: "Envoy's filter has fields of its own: enable_x_ratelimit_headers",
			factAnyHeader:  "Envoy's filter sends only the descriptors that the file lists",
			factRepeated:   "Envoy's filter sends one value",
			factOnDeny:     "Envoy's filter sets the status itself: rate_limited_status",
		},
	},
	{
		name: "Envoy-ext_authz", program: "envoy", files: []string{"envoy-ext-authz.yaml"}, waits: true,
		place:   placeEnvoy,
		closed:  [2]string{"failure_mode_allow: true", "failure_mode_allow: false"},
		command: proxytest.EnvoyCommand,
	},
	{
		name: "Envoy-ext_proc", program: "envoy", files: []string{"envoy-ext-proc.yaml"}, waits: true, slots: true,
		place:         placeEnvoy,
		generator:     proxyconfig.Envoy,
		hidesRefusals: true,
		command:       proxytest.EnvoyCommand,
	},
	{
		name: "Envoy-module", program: "envoy", files: []string{"envoy-module.yaml"}, waits: true, slots: true,
		place:   proxytest.PlaceEnvoy, // its policies describe requests, not descriptors
		closed:  [2]string{"onFailure: Admit", "onFailure: Deny"},
		command: proxytest.EnvoyCommand,
		lacks: map[string]string{
			factHangClosed: decidesItself, factGoneClosed: decidesItself,
			factCredentials: makesNoCall, factForeign: makesNoCall, factAnonymous: makesNoCall,
		},
	},
	{
		name: "Istio", program: "envoy", files: []string{"istio.yaml", "envoy-ext-authz.yaml"},
		place:   placeEnvoy,
		closed:  [2]string{"failure_mode_allow: true", "failure_mode_allow: false"},
		wrapper: istioMain,
		command: proxytest.EnvoyCommand,
	},
	{
		name: "Envoy-Gateway", program: "envoy", files: []string{"envoy-gateway.yaml", "envoy-ext-authz.yaml"},
		place:   placeEnvoy,
		closed:  [2]string{"failure_mode_allow: true", "failure_mode_allow: false"},
		wrapper: gatewayMain,
		command: proxytest.EnvoyCommand,
	},
}

// caddyMain returns a Caddyfile with the global options that keep Caddy at the site's addresses.
func caddyMain(at site, file string) (string, error) {
	options := fmt.Sprintf("{\n\tadmin off\n\tdefault_bind %s %s\n\tservers {\n\t\tprotocols h1 h2c\n", at.Host(), ifAny("%.0s::1", at.V6))
	text, err := os.ReadFile(file)
	if _, rest, hasOwn := strings.Cut(string(text), "\n{\n\tservers {\n"); hasOwn { // Caddy allows only one such block
		return options + rest, nil
	}
	return options + "\t}\n}\nimport " + file + "\n", err
}

// ifAny returns a text with value in it, or nothing if value is empty.
func ifAny(format, value string) string {
	if value == "" {
		return ""
	}
	return fmt.Sprintf(format, value)
}
