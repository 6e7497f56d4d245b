package main

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/netns"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// This file stands in for the controllers of gateways and meshes in make flood.

func (r *row) maxWait() time.Duration {
	if r.waiting {
		return floodWait
	}
	return 0
}

func (r *row) hookPool() hook.Pool {
	pool := hook.Pool{Service: serverName}
	if r.tls {
		pool.CA = string(r.authority.PEM)
	}
	return pool
}

// startEnvoy starts an Envoy with the README's route.
func (r *row) startEnvoy(filter object, clusters ...object) error {
	listener := envoytest.Listener(r.at.V4, []object{envoytest.Route("/", "app", "HTTPRoute/shop/storefront")}, filter)
	return r.launchEnvoy([]object{listener}, append(clusters, envoytest.Cluster("app", r.at.App)), nil)
}

// launchEnvoy starts an Envoy. Runtime has its runtime settings, or is nil.
func (r *row) launchEnvoy(listeners, clusters []object, runtime object) error {
	bootstrap := envoytest.Bootstrap("127.0.0.1:9901", listeners, clusters...)
	if runtime != nil {
		bootstrap["layered_runtime"] = object{"layers": []object{{"name": "static", "static_layer": runtime}}}
	}
	text, err := json.Marshal(bootstrap)
	if err != nil {
		return err
	}
	names := strings.NewReplacer(`"address":"`+serverName, `"address":"`+netns.ServiceIP, "default-enforcers.sluice-system.svc", netns.ServiceIP, "shop.orders", "shop")
	file, err := r.write("envoy.json", names.Replace(string(text)))
	return errors.Join(err, r.launch(nil, r.programs["envoy"], proxytest.EnvoyCommand(r.at, file)...))
}

// startEnvoyHook runs the hook for Envoy Gateway, and for Istio if the enforcers have no sidecars.
func (r *row) startEnvoyHook() error {
	return r.startEnvoy(hook.Filter("edge/public", hook.Options{MaxWait: r.maxWait()}), hook.Cluster(r.hookPool()))
}

func (r *row) startIstioHook() error {
	g := &gatewayv1.Gateway{}
	g.Namespace = "edge"
	g.Name = "public"
	return r.startPatched(hook.EnvoyFilter(g, hook.Pool{Service: serverName, MeshHost: meshHost}, hook.Options{MaxWait: r.maxWait()}).Object)
}

func (r *row) startSidecar() error {
	filter, err := firstDocument(filepath.Join(r.opts.config, "istio-sidecar.yaml"))
	if err != nil {
		return err
	}
	return r.startPatched(filter)
}

// startPatched applies an EnvoyFilter. It leaves out the clusters that need the certificates of Istio's agent.
func (r *row) startPatched(envoyFilter object) error {
	outbound := envoytest.Cluster(outboundName, serviceRLS)
	clusters := []object{outbound}
	var filter object
	patches, _ := find(envoyFilter, "spec")["configPatches"].([]any)
	for _, patch := range patches {
		value := find(patch, "patch", "value")
		switch name := value["name"]; {
		case find(patch)["applyTo"] == "HTTP_FILTER":
			filter = value
		case find(patch, "match", "cluster")["name"] == outboundName:
			maps.Copy(outbound, value)
		case name == "sluice", name == "sluice-direct", name == "sluice-tls":
			clusters = append(clusters, value)
		}
	}
	return r.startEnvoy(filter, clusters...)
}

// startController runs the Envoy of Cilium, kgateway or Contour, with the domain of the row's policy.
func (r *row) startController(c controller) error {
	domain := "shop"
	if r.caller.sendsDescriptors() {
		domain = descriptorDomain
	}
	recipe, err := c.readRecipe(r.opts.config, c.domain, domain)
	if err != nil {
		return err
	}
	t := c.translate(recipe)
	return r.launchEnvoy([]object{t.listener(r.at.V4)}, []object{t.enforcers(c.addresses(r.pool)), envoytest.Cluster("app", r.at.App)}, t.runtime)
}

// startDropIn runs an Envoy that was set up for envoyproxy/ratelimit, with only the settings of docs/switch/ratelimit.md.
func (r *row) startDropIn() error {
	cluster := envoytest.Cluster("ratelimit", serviceRLS)
	cluster["typed_extension_protocol_options"] = explicitHTTP2(object{"max_outbound_frames": 10_000_000, "max_outbound_control_frames": 10_000_000})
	cluster["transport_socket"] = hook.Cluster(r.hookPool())["transport_socket"]
	return r.startEnvoy(object{"name": "ratelimit", "typed_config": object{
		"@type": envoytest.Filters + "http.ratelimit.v3.RateLimit", "domain": descriptorDomain, "timeout": "10s",
		"rate_limits":        []object{{"actions": []object{{"request_headers": object{"header_name": "x-api-key", "descriptor_key": "api_key"}}}}},
		"rate_limit_service": object{"grpc_service": object{"envoy_grpc": object{"cluster_name": "ratelimit"}}},
	}}, cluster)
}

// startTraefikHook gives the Middleware to Traefik in a file.
func (r *row) startTraefikHook() error {
	pool := r.hookPool()
	pool.Service = netns.ServiceIP
	route := hook.Route{Kind: "HTTPRoute", Namespace: "shop", Name: "storefront", Gateways: []string{"edge/public"}, MaxWait: r.maxWait()}
	middleware := find(hook.Middlewares("sluice", route, pool)[0].Object, "spec")
	if r.tls {
		find(middleware, "forwardAuth")["tls"] = object{"ca": r.Dir + "/ca.crt"}
	}
	text, err := json.Marshal(object{"http": object{
		"middlewares": object{"sluice": middleware},
		"routers":     object{"app": object{"rule": "PathPrefix(`/`)", "middlewares": []string{"sluice"}, "service": "app"}},
		"services":    object{"app": object{"loadBalancer": object{"servers": []object{{"url": "http://" + r.at.App}}}}},
	}})
	if err != nil {
		return err
	}
	file, err := r.write("dynamic.yaml", string(text))
	return errors.Join(err, r.launch(nil, r.programs["traefik"], "--entryPoints.web.address="+r.at.V4, "--providers.file.filename="+file, "--global.checkNewVersion=false"))
}
