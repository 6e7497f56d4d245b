package main

import "net"

type object = map[string]any

const (
	filters  = "type.googleapis.com/envoy.extensions.filters."
	upstream = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
)

// module returns the HTTP filter of the module.
func module(settings object) object {
	return object{"name": "sluice", "typed_config": object{
		"@type":       filters + "http.dynamic_modules.v3.DynamicModuleFilter",
		"filter_name": "sluice", "dynamic_module_config": object{"name": "sluice"}, "filter_config": structOf(settings),
	}}
}

func structOf(value object) object {
	return object{"@type": "type.googleapis.com/google.protobuf.Struct", "value": value}
}

// listener returns a listener with HTTP filters. Its routes lead to the cluster app.
func listener(address string, host object, httpFilters ...object) object {
	host["name"] = "all"
	host["domains"] = []string{"*"}
	if host["routes"] == nil {
		host["routes"] = []object{{"match": object{"prefix": "/"}, "route": object{"cluster": "app"}}}
	}
	router := object{"name": "router", "typed_config": object{"@type": filters + "http.router.v3.Router"}}
	return object{
		"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "in", "address": socket(address),
		"filter_chains": []object{{"filters": []object{{"name": "http", "typed_config": object{
			"@type":       filters + "network.http_connection_manager.v3.HttpConnectionManager",
			"stat_prefix": "in", "use_remote_address": true,
			"route_config": object{"virtual_hosts": []object{host}},
			"http_filters": append(httpFilters, router),
		}}}}},
	}
}

// connectionManager returns the HTTP settings of a listener.
func connectionManager(listener object) object {
	return listener["filter_chains"].([]object)[0]["filters"].([]object)[0]["typed_config"].(object)
}

// routeWith returns a route with its own settings of the module.
func routeWith(prefix, cluster string, settings object) object {
	return object{
		"match": object{"prefix": prefix}, "route": object{"cluster": cluster, "timeout": "60s"},
		"typed_per_filter_config": object{"sluice": object{
			"@type":                 filters + "http.dynamic_modules.v3.DynamicModuleFilterPerRoute",
			"dynamic_module_config": object{"name": "sluice"}, "filter_name": "sluice", "filter_config": structOf(settings),
		}},
	}
}

// cluster returns a cluster with one address.
func cluster(name, address string, http2 bool) object {
	c := object{"name": name, "type": "STATIC", "load_assignment": object{
		"cluster_name": name, "endpoints": []object{{"lb_endpoints": []object{{"endpoint": object{"address": socket(address)}}}}},
	}}
	if http2 {
		c["typed_extension_protocol_options"] = object{upstream: object{
			"@type": "type.googleapis.com/" + upstream, "explicit_http_config": object{"http2_protocol_options": object{}},
		}}
	}
	return c
}

func socket(address string) object {
	host, port, _ := net.SplitHostPort(address) // the stage has chosen it
	return object{"socket_address": object{"address": host, "port_value": port}}
}

// bootstrap returns the configuration of an Envoy with fixed listeners.
func bootstrap(admin string, listeners []object, clusters ...object) object {
	for _, l := range listeners {
		delete(l, "@type")
	}
	return object{"admin": object{"address": socket(admin)}, "static_resources": object{"listeners": listeners, "clusters": clusters}}
}
