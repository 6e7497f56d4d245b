package hook

import (
	"math"
	"strconv"
	"time"
)

const (
	// EnvoyName is the name of the filter and of the cluster in Envoy, and so part of the names of their statistics.
	EnvoyName = "sluice"

	// GatewayMetadata is the key of the gRPC metadata in which the filter sends NAMESPACE/NAME of its Gateway.
	GatewayMetadata = "sluice-gateway"

	connectionManager = "envoy.filters.network.http_connection_manager"
	routerFilter      = "envoy.filters.http.router"
	typePrefix        = "type.googleapis.com/"

	// ruleAttribute gives the name of the route's rule at Envoy Gateway. Envoy's name of the route has only its index, which
	// shifts when rules move. Sending all the metadata would cost Envoy a tenth more CPU.
	ruleAttribute = "has(" + sectionName + ") ? " + sectionName + " : ''"
	sectionName   = "xds.route_metadata.filter_metadata['envoy-gateway'].resources[0].sectionName"

	// identityAttribute gives the URI in the client's certificate. A Gateway can be set to accept invalid certificates too.
	// Before version 1.39, Envoy cannot tell them apart, and sends no identity. Nor does it for a resumed TLS session.
	identityAttribute = "connection.mtls && connection.peer_certificate_valid ? connection.uri_san_peer_certificate : ''"

	// versionAttribute lets an enforcer avoid a bug of some versions of Envoy, which makes WebSockets hang.
	versionAttribute = "xds.node.user_agent_build_version.version.minor_number"

	// unlimited is the threshold of all circuit breakers. A request holds a stream to an enforcer for as long as
	// a limit waits for its response. With Envoy's default, 1,024 such requests would let all others pass unchecked.
	unlimited int64 = math.MaxInt32

	// retries is how often Envoy repeats a call. A request that waits its turn needs more: it can be at several enforcers
	// when they stop, and each time Envoy may first try one that has already gone.
	retries, retriesWithWait int64 = 3, 12

	// coveredWaits is the number of whole waits in Envoy's timeout: one, and one more for each of three enforcers that stop.
	coveredWaits = 4

	// minTimeout is the shortest timeout of a hook. Envoy's timers also expire while Envoy itself is busy. Smaller: a burst of
	// requests is not decided, large bodies cannot wait, and requests time out before a ping has exposed a frozen enforcer.
	// Larger: requests wait longer while all enforcers hang.
	minTimeout = 20 * time.Second

	// tlsConnectTimeout includes the handshake, each step of which waits while Envoy is busy. Smaller: Envoy cannot connect
	// during a flood, which then passes unchecked. Larger: a frozen enforcer holds the requests of a new connection for longer.
	tlsConnectTimeout = "5s"

	// overprovisioning is how many percent of their usual load the healthy enforcers may get before Envoy uses the fallback.
	overprovisioning int64 = 100_000

	// connectionWindow is the HTTP/2 window of a client's connection, in bytes, if requests may wait. Envoy stops reading the body
	// of a waiting request. With a small window such bodies use it up, and admitted requests hold their slots but cannot send.
	//
	// This is the largest window of HTTP/2. So it lowers no value of the user, and need not follow the number and the windows
	// of the streams. Those still bound the memory of a connection.
	connectionWindow int64 = math.MaxInt32
)

// Filter returns the ext_proc filter of a Gateway, which is given as NAMESPACE/NAME. The filter belongs just
// before the router. It sends the request's headers; an enforcer asks for more if a limit needs it.
func Filter(gateway string, o Options) map[string]any { return namedFilter(EnvoyName, gateway, o) }

// namedFilter returns Filter with a name, which is also that of its cluster. Any change of it makes Envoy drain its connections,
// so it always accepts the metadata that the log of denials needs.
func namedFilter(name, gateway string, o Options) fields {
	timeout := seconds(messageTimeout(o))
	metadata := list{fields{"key": GatewayMetadata, "value": gateway}, fields{"key": "sluice-message-timeout", "value": timeout}}
	if o.TrustedHops > 0 {
		metadata = append(metadata, fields{"key": "sluice-trusted-hops", "value": strconv.Itoa(o.TrustedHops)})
	}
	if o.MaxWait > 0 {
		metadata = append(metadata, fields{"key": "sluice-max-wait", "value": seconds(o.MaxWait)})
	}
	if o.QuotaHeaders {
		metadata = append(metadata, fields{"key": "sluice-quota-headers", "value": "always"})
	}
	namespaces := fields{
		"forwarding_namespaces": fields{"untyped": list{"envoy.filters.http.jwt_authn"}},
		"receiving_namespaces":  fields{"untyped": list{EnvoyName}},
	}
	return fields{
		"name": name,
		"typed_config": fields{
			"@type": typePrefix + "envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor",
			"grpc_service": fields{
				"envoy_grpc":       fields{"cluster_name": name},
				"initial_metadata": metadata,
				"retry_policy":     retryPolicy(o),
			},
			"failure_mode_allow":  o.OnFailure != Deny,
			"message_timeout":     timeout,
			"max_message_timeout": "300s", // an enforcer asks for this if a response may be waiting behind an upload
			"allow_mode_override": true,
			"processing_mode":     fields{"request_header_mode": "SEND", "response_header_mode": "SKIP"},
			"request_attributes":  list{"xds.route_name", ruleAttribute, "source.address", identityAttribute, versionAttribute},
			"metadata_options":    namespaces,
		},
	}
}

// messageTimeout returns the time for all attempts of a request, after which it is unchecked. An enforcer cannot know
// how long a request has waited at another one, so the wait begins again with each attempt.
//
// An enforcer could extend the timeout with override_message_timeout instead. But Envoy does not retry after that answer,
// so a crash would admit all requests that wait there.
func messageTimeout(o Options) time.Duration {
	return max(coveredWaits*o.MaxWait+time.Second, minTimeout)
}

// seconds formats a duration for Envoy, which knows no other unit.
func seconds(d time.Duration) string {
	return strconv.FormatFloat(float64(d.Milliseconds())/1000, 'f', -1, 64) + "s"
}

// retryPolicy asks another enforcer while one restarts. Envoy repeats a stream only before its first answer.
func retryPolicy(o Options) fields {
	n := retries
	if o.MaxWait > 0 {
		n = retriesWithWait
	}
	return fields{
		"num_retries":    n,
		"retry_on":       "connect-failure,refused-stream,reset,unavailable",
		"retry_back_off": fields{"base_interval": "0.005s", "max_interval": "0.05s"},
		"retry_host_predicate": list{fields{
			"name":         "envoy.retry_host_predicates.previous_hosts",
			"typed_config": fields{"@type": typePrefix + "envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate"},
		}},
		"host_selection_retry_max_attempts": int64(3),
		// The last enforcer that DNS has listed can stop between two health checks. So the third attempt goes to the fallback.
		"retry_priority": fields{
			"name": "envoy.retry_priorities.previous_priorities",
			"typed_config": fields{
				"@type":            typePrefix + "envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig",
				"update_frequency": int64(2),
			},
		},
	}
}

// Cluster returns the cluster that Filter calls.
//
// It spreads calls over the healthy addresses of the headless Service. DNS caches can keep those for 30 s, and a
// rollout can replace all enforcers sooner. So the address of the other Service, which never changes, is the
// fallback. It has no health check, because each connection to it reaches another enforcer.
func Cluster(pool Pool) map[string]any { return namedCluster(EnvoyName, pool) }

func namedCluster(name string, pool Pool) fields {
	const protocolOptions = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
	cluster := fields{
		"name":            name,
		"type":            "STRICT_DNS",
		"connect_timeout": "0.2s", // four attempts end within a second
		"load_assignment": fields{"cluster_name": name, "endpoints": endpoints(pool), "policy": fields{"overprovisioning_factor": overprovisioning}},
		// By default, Envoy ignores the health checks if half of them fail. It still must if all fail, because a flood can cause that.
		"common_lb_config":            fields{"healthy_panic_threshold": fields{"value": int64(1)}},
		"upstream_bind_config":        fields{"socket_options": list{userTimeout()}},
		"upstream_connection_options": fields{"tcp_keepalive": fields{"keepalive_time": int64(1), "keepalive_interval": int64(1)}},
		"typed_extension_protocol_options": fields{protocolOptions: fields{
			"@type":                typePrefix + protocolOptions,
			"explicit_http_config": fields{"http2_protocol_options": http2Options()},
		}},
		"circuit_breakers": fields{"thresholds": list{fields{
			"max_connections": unlimited, "max_pending_requests": unlimited, "max_requests": unlimited, "max_retries": unlimited,
		}}},
		"health_checks": list{fields{
			"timeout": "0.5s", "interval": "1s", "no_traffic_interval": "1s",
			"unhealthy_threshold": int64(1), "healthy_threshold": int64(1), "grpc_health_check": fields{},
		}},
		// A terminating pod leaves DNS while it is still healthy. It then gets no new streams.
		"ignore_health_on_host_removal": true,
	}
	if pool.CA != "" {
		cluster["transport_socket"] = transportSocket(pool)
		cluster["connect_timeout"] = tlsConnectTimeout
	}
	return cluster
}

// userTimeout returns TCP_USER_TIMEOUT of Linux, which closes a connection whose data or keepalive probes get no
// acknowledgment for 2 s. So requests leave a node that has vanished. Kernels answer even while Envoy or the enforcer is busy.
func userTimeout() fields {
	return fields{"description": "TCP_USER_TIMEOUT", "level": int64(6), "name": int64(18), "int_value": int64(2000)}
}

// http2Options returns the options of the connections to enforcers.
func http2Options() fields {
	return fields{
		// Envoy closes a connection with too many queued frames, and its requests pass unchecked. Each chunk of a body is a
		// frame, and so is each request that a client resets. The enforcer's window bounds their memory.
		"max_outbound_frames": unlimited, "max_outbound_control_frames": unlimited,
		// Only a ping shows that an enforcer is frozen: a failed health check closes no stream. Enforcers accept one every
		// 10 s, and keep its timeout from expiring while Envoy is stalled.
		"connection_keepalive": fields{"interval": "10s", "interval_jitter": fields{"value": int64(1)}, "timeout": "4s"},
	}
}

func endpoints(pool Pool) list {
	service := fields{"address": address(pool.Service, pool.grpcPort())}
	if pool.Enforcers == "" || pool.Enforcers == pool.Service {
		return list{fields{"lb_endpoints": list{fields{"endpoint": service}}}}
	}
	service["health_check_config"] = fields{"disable_active_health_check": true}
	return list{
		fields{"lb_endpoints": list{fields{"endpoint": fields{"address": address(pool.Enforcers, pool.grpcPort())}}}},
		fields{"lb_endpoints": list{fields{"endpoint": service}}, "priority": int64(1)},
	}
}

func address(host string, port int64) fields {
	return fields{"socket_address": fields{"address": host, "port_value": port}}
}

func transportSocket(pool Pool) fields {
	return fields{
		"name": "envoy.transport_sockets.tls",
		"typed_config": fields{
			"@type": typePrefix + "envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
			"sni":   pool.Service,
			"common_tls_context": fields{
				"alpn_protocols": list{"h2"},
				"tls_params":     fields{"tls_maximum_protocol_version": "TLSv1_3"}, // as a client, Envoy stops at 1.2 by default
				"validation_context": fields{
					"trusted_ca":                    fields{"inline_string": pool.CA},
					"match_typed_subject_alt_names": list{fields{"san_type": "DNS", "matcher": fields{"exact": pool.Service}}},
				},
			},
		},
	}
}
