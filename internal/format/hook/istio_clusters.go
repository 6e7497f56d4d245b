package hook

import "fmt"

const (
	directName = EnvoyName + "-direct"
	mtlsName   = EnvoyName + "-mtls"
	tunnelName = EnvoyName + "-tunnel"
	exitName   = tunnelName + "-exit"
)

// clusterPatches returns the patches that give a proxy of Istio the cluster that Filter calls.
//
// The sidecars of enforcers may require mTLS, which Istio adds only to its own outbound clusters. But a mesh can also hide the
// pool's Service, and then there is no such cluster. The manager sees neither, so the proxy also gets clusters with and
// without mTLS, and its health checks choose.
func clusterPatches(match func() fields, pool Pool) list {
	add := func(cluster fields) fields { return istioPatch("CLUSTER", match(), "ADD", cluster) }
	if pool.MeshHost == "" {
		return list{add(Cluster(pool))}
	}
	outbound := fmt.Sprintf("outbound|%d||%s", pool.grpcPort(), pool.MeshHost)
	ofOutbound := match()
	ofOutbound["cluster"] = fields{"name": outbound}
	patches := list{add(checkedCluster(directName, pool)), add(mtlsCluster(pool)), istioPatch("CLUSTER", ofOutbound, "MERGE", outboundSettings(pool))}
	if !pool.RequiresTLS {
		return append(patches, add(firstHealthy(EnvoyName, outbound, mtlsName, directName)))
	}
	// A cluster has only one layer of TLS. So the pool's TLS passes through a listener inside Envoy, and then gets Istio's.
	return append(patches,
		istioPatch("LISTENER", match(), "ADD", tunnelListener()),
		add(firstHealthy(exitName, outbound, mtlsName)),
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

// checkedCluster returns Cluster with a health check for its fallback too, which a strict sidecar would refuse.
func checkedCluster(name string, pool Pool) fields {
	cluster := namedCluster(name, pool)
	for _, group := range cluster["load_assignment"].(fields)["endpoints"].(list) {
		for _, host := range group.(fields)["lb_endpoints"].(list) {
			delete(host.(fields)["endpoint"].(fields), "health_check_config")
		}
	}
	return cluster
}

// mtlsCluster returns a substitute for Istio's outbound cluster. It uses the proxy's own certificate.
func mtlsCluster(pool Pool) fields {
	cluster := throughSidecars(checkedCluster(mtlsName, pool), pool)
	protocols := list{"istio-h2", "istio", "h2"}
	if pool.RequiresTLS {
		protocols = list{"istio"}
	}
	identity := fields{"san_type": "URI", "matcher": fields{"contains": "/ns/" + pool.Namespace + "/sa/"}} // the trust domain is unknown
	cluster["transport_socket"] = fields{"name": "envoy.transport_sockets.tls", "typed_config": fields{
		"@type": typePrefix + "envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
		"common_tls_context": fields{
			"alpn_protocols":                     protocols,
			"tls_params":                         fields{"tls_maximum_protocol_version": "TLSv1_3"},
			"tls_certificate_sds_secret_configs": list{agentSecret("default")},
			"combined_validation_context": fields{
				"validation_context_sds_secret_config": agentSecret("ROOTCA"),
				"default_validation_context":           fields{"match_typed_subject_alt_names": list{identity}},
			},
		},
	}}
	return cluster
}

// agentSecret refers to a secret of the Istio agent that runs beside each proxy.
func agentSecret(name string) fields {
	return fields{"name": name, "sds_config": fields{
		"api_config_source": fields{
			"api_type":              "GRPC",
			"transport_api_version": "V3",
			"grpc_services":         list{fields{"envoy_grpc": fields{"cluster_name": "sds-grpc"}}},
		},
		"resource_api_version":  "V3",
		"initial_fetch_timeout": "5s", // a Gateway with mounted certificates may lack the secret, and must still start
	}}
}

// outboundSettings returns the settings of Cluster that find a lost enforcer. Istio provides the rest.
func outboundSettings(pool Pool) fields {
	cluster := without(Cluster(pool), "name", "type", "load_assignment", "transport_socket", "circuit_breakers")
	return throughSidecars(cluster, pool)
}

// throughSidecars adapts the timeout, the protocol and the health check of a cluster that has Istio's mTLS, and returns the cluster.
func throughSidecars(cluster fields, pool Pool) fields {
	cluster["connect_timeout"] = tlsConnectTimeout
	check := cluster["health_checks"].(list)[0].(fields)
	if pool.RequiresTLS { // the cluster cannot see into the tunnel
		delete(check, "grpc_health_check")
		check["tcp_health_check"] = fields{}
		return without(cluster, "typed_extension_protocol_options")
	}
	check["grpc_health_check"] = fields{"authority": pool.Service} // the default is the cluster's name, which is not a valid host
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
