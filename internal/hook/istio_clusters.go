package hook

import "fmt"

const (
	directName  = EnvoyName + "-direct"
	tunnelName  = EnvoyName + "-tunnel"
	exitName    = tunnelName + "-exit"
	serviceName = EnvoyName + "-service"
)

// clusterPatches returns the patches that give a proxy of Istio the cluster that Filter calls.
//
// The sidecars of enforcers may require mTLS, which Istio adds only to its own outbound clusters. But a mesh can also hide the
// pool's Service, and then there is no such cluster. The manager sees neither, so the proxy gets both ways, and its health
// checks choose.
func clusterPatches(match func() fields, pool Pool) list {
	add := func(cluster fields) fields { return istioPatch("CLUSTER", match(), "ADD", cluster) }
	if pool.MeshHost == "" {
		return list{add(Cluster(pool))}
	}
	outbound := fmt.Sprintf("outbound|%d||%s", pool.grpcPort(), pool.MeshHost)
	ofOutbound := match()
	ofOutbound["cluster"] = fields{"name": outbound}
	patches := list{add(directCluster(pool)), istioPatch("CLUSTER", ofOutbound, "MERGE", outboundSettings(pool))}
	if !pool.RequiresTLS {
		return append(patches, add(firstHealthy(EnvoyName, outbound, directName)))
	}
	// A cluster has only one layer of TLS. So the pool's TLS passes through a listener inside Envoy, and then gets Istio's.
	return append(patches,
		istioPatch("LISTENER", match(), "ADD", tunnelListener()),
		add(firstHealthy(exitName, outbound, serviceName)),
		add(serviceCluster(pool)),
		add(tunnelCluster(pool)),
		add(firstHealthy(EnvoyName, directName, tunnelName)),
	)
}

// firstHealthy returns a cluster that prefers the earlier ones of some clusters. It skips those that do not exist.
func firstHealthy(name string, names ...any) fields {
	return fields{
		"name":      name,
		"lb_policy": "CLUSTER_PROVIDED",
		"cluster_type": fields{"name": "envoy.clusters.aggregate", "typed_config": fields{
			"@type":    typePrefix + "envoy.extensions.clusters.aggregate.v3.ClusterConfig",
			"clusters": names,
		}},
		// A flood can fail all health checks. This keeps Envoy at the first cluster then.
		"common_lb_config": fields{"healthy_panic_threshold": fields{"value": int64(0)}},
		"circuit_breakers": fields{"thresholds": list{fields{"max_retries": unlimited}}},
	}
}

// directCluster returns Cluster with a health check for its fallback too, which a strict sidecar would refuse.
func directCluster(pool Pool) fields {
	cluster := namedCluster(directName, pool)
	for _, group := range cluster["load_assignment"].(fields)["endpoints"].(list) {
		for _, host := range group.(fields)["lb_endpoints"].(list) {
			delete(host.(fields)["endpoint"].(fields), "health_check_config")
		}
	}
	return cluster
}

// outboundSettings returns the settings of Cluster that find a lost enforcer. Istio provides the rest.
func outboundSettings(pool Pool) fields {
	cluster := without(Cluster(pool), "name", "type", "load_assignment", "transport_socket", "circuit_breakers")
	check := cluster["health_checks"].(list)[0].(fields)
	if pool.RequiresTLS { // the cluster cannot see into the tunnel
		delete(check, "grpc_health_check")
		check["tcp_health_check"] = fields{}
		return without(cluster, "typed_extension_protocol_options")
	}
	check["grpc_health_check"] = fields{"authority": pool.Service} // the default is the cluster's name, which is no valid host
	return cluster
}

// tunnelCluster returns a cluster that connects to tunnelListener. It has no health check, because each connection reaches
// another enforcer.
func tunnelCluster(pool Pool) fields {
	cluster := without(namedCluster(tunnelName, pool), "type", "health_checks", "upstream_bind_config", "upstream_connection_options")
	endpoint := fields{"address": fields{"envoy_internal_address": fields{"server_listener_name": tunnelName}}}
	cluster["load_assignment"].(fields)["endpoints"] = list{fields{"lb_endpoints": list{fields{"endpoint": endpoint}}}}
	return cluster
}

// serviceCluster returns the tunnel's exit for a mesh that hides the pool. Its host is marked unhealthy, so that Envoy uses
// it only if Istio's cluster has no hosts at all.
func serviceCluster(pool Pool) fields {
	cluster := without(namedCluster(serviceName, pool), "health_checks", "transport_socket", "typed_extension_protocol_options")
	host := fields{"endpoint": fields{"address": address(pool.Service, pool.grpcPort())}, "health_status": "UNHEALTHY"}
	cluster["load_assignment"].(fields)["endpoints"] = list{fields{"lb_endpoints": list{host}}}
	return cluster
}

func tunnelListener() fields {
	proxy := fields{"name": "envoy.filters.network.tcp_proxy", "typed_config": fields{
		"@type":       typePrefix + "envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy",
		"stat_prefix": tunnelName,
		"cluster":     exitName,
	}}
	return fields{"name": tunnelName, "internal_listener": fields{}, "filter_chains": list{fields{"filters": list{proxy}}}}
}

// without deletes some fields of an object, and returns it.
func without(object fields, names ...string) fields {
	for _, name := range names {
		delete(object, name)
	}
	return object
}
