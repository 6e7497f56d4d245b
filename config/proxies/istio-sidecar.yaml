# The sidecars of a service ask Sluice about each request that they receive, with the caller's verified identity.
# It needs Istio 1.29 or newer. See docs/mesh.md. Replace:
#   shop            the namespace of the service
#   sluice-orders   another name for each service, or one copy of this file replaces the other
#   app: orders     a label of its pods. With a wrong one, nothing is limited.
#   shop.orders     the domain of the RateLimitPolicy, by default its NAMESPACE.NAME
#   cluster.local   the domain of your cluster, if it has another
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata: {name: sluice-orders, namespace: shop}
spec:
  workloadSelector: {labels: {app: orders}}
  priority: 1000                       # after your own EnvoyFilters
  configPatches:
  - applyTo: HTTP_FILTER
    match:
      context: SIDECAR_INBOUND
      listener: {filterChain: {filter: {name: envoy.filters.network.http_connection_manager, subFilter: {name: envoy.filters.http.router}}}}
    patch:
      operation: INSERT_BEFORE
      value:
        name: sluice
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
          failure_mode_allow: true     # fail open; false: callers get 500 or 504
          allow_mode_override: true
          processing_mode: {request_header_mode: SEND, response_header_mode: SKIP}
          request_attributes:
          - connection.uri_san_peer_certificate  # source.principal
          - source.address
          - xds.node.user_agent_build_version.version.minor_number
          metadata_options: {forwarding_namespaces: {untyped: [envoy.filters.http.jwt_authn]}}
          message_timeout: 40s         # four times sluice-max-wait, and 20 s for an enforcer that hangs
          max_message_timeout: 300s
          grpc_service:
            envoy_grpc: {cluster_name: sluice}
            initial_metadata:
            - {key: sluice-domain, value: shop.orders}
            - {key: sluice-max-wait, value: 5s}
            - {key: sluice-message-timeout, value: 40s}
            retry_policy:
              retry_on: connect-failure,refused-stream,reset,unavailable
              retry_back_off: {base_interval: 0.005s, max_interval: 0.05s}
              retry_host_predicate:
              - name: envoy.retry_host_predicates.previous_hosts
                typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
              host_selection_retry_max_attempts: 3
              num_retries: 12
  - applyTo: NETWORK_FILTER
    match:
      context: SIDECAR_INBOUND
      listener: {filterChain: {filter: {name: envoy.filters.network.http_connection_manager}}}
    patch:
      operation: MERGE                 # the largest window of HTTP/2; with a small one, waiting uploads block admitted ones
      value:
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          http2_protocol_options: {initial_connection_window_size: 2147483647}
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD                   # Istio's own cluster has mTLS. The others are for a hidden pool, or one with its own TLS.
      value:
        name: sluice
        lb_policy: CLUSTER_PROVIDED
        common_lb_config: {healthy_panic_threshold: {value: 0}}  # if all health checks fail, use the first cluster
        circuit_breakers: {thresholds: [{max_retries: 1000000}]}
        cluster_type:
          name: envoy.clusters.aggregate
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.clusters.aggregate.v3.ClusterConfig
            clusters: ["outbound|8081||sluice.sluice-system.svc.cluster.local", sluice-direct, sluice-mtls, sluice-tls, sluice-tunnel]
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND, cluster: {name: "outbound|8081||sluice.sluice-system.svc.cluster.local"}}
    patch:
      operation: MERGE                 # so that requests leave a lost enforcer quickly
      value: &settings
        connect_timeout: 5s            # includes the handshake of TLS, which is slow during a flood
        ignore_health_on_host_removal: true
        common_lb_config: {healthy_panic_threshold: {value: 1}}
        upstream_connection_options: &keepalive {tcp_keepalive: {keepalive_time: 1, keepalive_interval: 1}}
        upstream_bind_config: &timeout {socket_options: [{level: 6, name: 18, int_value: 2000}]}  # TCP_USER_TIMEOUT, in ms
        health_checks:
        - {timeout: 0.5s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, grpc_health_check: {authority: sluice}}
        typed_extension_protocol_options: &http2
          envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
            "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
            explicit_http_config:
              http2_protocol_options:
                max_outbound_frames: 10000000
                max_outbound_control_frames: 10000000
                connection_keepalive: {interval: 10s, interval_jitter: {value: 1}, timeout: 4s}
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD
      value:
        <<: *settings
        name: sluice-direct
        type: STRICT_DNS
        circuit_breakers: &unlimited {thresholds: [{max_connections: 1000000, max_pending_requests: 1000000, max_requests: 1000000}]}
        load_assignment: &pods
          cluster_name: sluice-direct
          endpoints:
          - lb_endpoints:
            - endpoint: {address: {socket_address: {address: default-enforcers.sluice-system.svc, port_value: 8081}}}
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD                   # the same with the sidecar's certificate, for enforcers that require mTLS
      value:
        <<: *settings
        name: sluice-mtls
        type: STRICT_DNS
        circuit_breakers: *unlimited
        load_assignment: *pods
        transport_socket: &mtls
          name: envoy.transport_sockets.tls
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
            common_tls_context:
              alpn_protocols: [istio-h2, istio, h2]
              tls_params: {tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs:
              - name: default
                sds_config: &agent
                  api_config_source:
                    api_type: GRPC
                    transport_api_version: V3
                    set_node_on_first_message_only: true
                    grpc_services: [{envoy_grpc: {cluster_name: sds-grpc}}]
                  initial_fetch_timeout: 0s
                  resource_api_version: V3
              combined_validation_context:
                validation_context_sds_secret_config: {name: ROOTCA, sds_config: *agent}
                default_validation_context:
                  match_typed_subject_alt_names: [{san_type: URI, matcher: {prefix: "spiffe://cluster.local/ns/sluice-system/"}}]
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD                   # for a pool that requires its own TLS
      value:
        name: sluice-tls
        connect_timeout: 5s
        ignore_health_on_host_removal: true
        common_lb_config: {healthy_panic_threshold: {value: 1}}
        upstream_connection_options: *keepalive
        upstream_bind_config: *timeout
        typed_extension_protocol_options: *http2
        type: STRICT_DNS
        circuit_breakers: *unlimited
        load_assignment: *pods
        health_checks:                 # a flood must not fail these, because the pool refuses the first cluster
        - {timeout: 10s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, grpc_health_check: {authority: sluice}}
        transport_socket: &tls
          name: envoy.transport_sockets.tls
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
            common_tls_context:        # like sluice-direct, this does not verify the enforcers
              alpn_protocols: [h2]
              tls_params: {tls_maximum_protocol_version: TLSv1_3}
  # A cluster has only one layer of TLS. For enforcers that require both, calls pass through a listener inside the sidecar.
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD
      value:
        name: sluice-tunnel
        connect_timeout: 5s
        circuit_breakers: *unlimited
        typed_extension_protocol_options: *http2
        transport_socket: *tls
        health_checks:                 # each connection reaches another enforcer, so one failure means little
        - {timeout: 10s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 10, healthy_threshold: 1, tcp_health_check: {}}
        load_assignment:
          cluster_name: sluice-tunnel
          endpoints: [{lb_endpoints: [{endpoint: {address: &tunnel {pipe: {path: "@sluice-tunnel"}}}}]}]
  - applyTo: LISTENER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD
      value:
        name: sluice-tunnel
        address: *tunnel               # health checks cannot reach an internal_listener
        filter_chains:
        - filters:
          - name: envoy.filters.network.tcp_proxy
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: sluice-tunnel
              cluster: sluice-tunnel-exit
  - applyTo: CLUSTER
    match: {context: SIDECAR_OUTBOUND}
    patch:
      operation: ADD
      value:
        name: sluice-tunnel-exit
        type: STRICT_DNS
        connect_timeout: 5s
        load_assignment: *pods
        upstream_connection_options: *keepalive
        upstream_bind_config: *timeout
        transport_socket: *mtls
---
# Replaces the circuit breaker of a mesh-wide DestinationRule, beyond which a flood would pass unchecked.
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: sluice-orders, namespace: shop}
spec:
  host: sluice.sluice-system.svc.cluster.local
  workloadSelector: {matchLabels: {app: orders}}
  trafficPolicy: {connectionPool: {http: {http2MaxRequests: 1000000}}}
