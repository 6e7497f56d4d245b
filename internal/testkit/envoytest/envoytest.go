// Package envoytest builds the configuration of a real Envoy for the checks and the benchmark of the hook.
package envoytest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/hook"
)

// Object is a message of Envoy's API.
type Object = map[string]any

// Filters begins the types of Envoy's filters.
const Filters = "type.googleapis.com/envoy.extensions.filters."

// Bootstrap returns the configuration of an Envoy with fixed listeners and clusters.
func Bootstrap(admin string, listeners []Object, clusters ...Object) Object {
	return Object{"admin": Object{"address": socket(admin)}, "static_resources": Object{"listeners": listeners, "clusters": clusters}}
}

// Listener returns a listener with routes, and with HTTP filters before the router.
func Listener(address string, routes []Object, filters ...Object) Object {
	router := Object{"name": "router", "typed_config": Object{"@type": Filters + "http.router.v3.Router"}}
	manager := Object{
		"@type": Filters + "network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "in", "use_remote_address": true,
		"route_config": Object{"virtual_hosts": []Object{{"name": "all", "domains": []string{"*"}, "routes": routes}}},
		"http_filters": append(filters, router),
	}
	return Object{"address": socket(address), "filter_chains": []any{Object{"filters": []any{Object{"name": "http", "typed_config": manager}}}}}
}

// Route returns a route to a cluster, with the name and the metadata that Envoy Gateway writes for a resource. That is
// KIND/NAMESPACE/NAME, and /RULE if the rule has a name.
func Route(prefix, cluster, resource string) Object {
	parts := strings.Split(resource, "/")
	fields := Object{}
	for i, part := range parts {
		fields[[]string{"kind", "namespace", "name", "sectionName"}[i]] = part
	}
	return Object{
		"name":  strings.ToLower(strings.Join(parts[:3], "/")) + "/rule/0/match/0/*",
		"match": Object{"prefix": prefix}, "route": Object{"cluster": cluster, "timeout": "0s"},
		"metadata": Object{"filter_metadata": Object{"envoy-gateway": Object{"resources": []Object{fields}}}},
	}
}

// Enforcers returns the cluster of the hook, with addresses in place of the pool's Services.
func Enforcers(addresses ...string) Object {
	c := hook.Cluster(hook.Pool{})
	c["load_assignment"] = Assignment(hook.EnvoyName, addresses...)
	return c
}

// EnforcersWithFallback is Enforcers with the address of the Service that is not headless.
func EnforcersWithFallback(service string, addresses ...string) Object {
	c := hook.Cluster(hook.Pool{Service: "service", Enforcers: "enforcers"})
	priorities := c["load_assignment"].(Object)["endpoints"].([]any)
	priorities[0] = Assignment("", addresses...)["endpoints"].([]Object)[0]
	fallback := priorities[1].(Object)["lb_endpoints"].([]any)[0].(Object)
	fallback["endpoint"].(Object)["address"] = socket(service)
	return c
}

// Cluster returns a cluster for an application with HTTP/2, which may have thousands of open requests.
func Cluster(name, address string) Object {
	const options, many = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions", 100_000
	return Object{
		"name": name, "load_assignment": Assignment(name, address),
		"circuit_breakers": Object{"thresholds": []Object{{"max_pending_requests": many, "max_requests": many}}},
		"typed_extension_protocol_options": Object{options: Object{
			"@type":                "type.googleapis.com/" + options,
			"explicit_http_config": Object{"http2_protocol_options": Object{"max_concurrent_streams": 100}}, // Go allows 250
		}},
	}
}

// Assignment returns the endpoints of a cluster.
func Assignment(cluster string, addresses ...string) Object {
	var endpoints []Object
	for _, address := range addresses {
		endpoints = append(endpoints, Object{"endpoint": Object{"address": socket(address)}})
	}
	return Object{"cluster_name": cluster, "endpoints": []Object{{"lb_endpoints": endpoints}}}
}

func socket(address string) Object {
	host, port, _ := net.SplitHostPort(address) // Envoy rejects a wrong one
	return Object{"socket_address": Object{"address": host, "port_value": port}}
}

// Statistic returns the sum of the counters and gauges whose names match a regular expression.
func Statistic(admin, names string) (sum int, err error) {
	resp, err := http.Get("http://" + admin + "/stats?format=json&filter=" + url.QueryEscape(names))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var all struct{ Stats []struct{ Value int } }
	if err := json.NewDecoder(resp.Body).Decode(&all); err != nil {
		return 0, fmt.Errorf("statistic %s: %w", names, err)
	}
	if len(all.Stats) == 0 {
		return 0, fmt.Errorf("no statistic of Envoy matches %s", names)
	}
	for _, s := range all.Stats {
		sum += s.Value
	}
	return sum, nil
}
