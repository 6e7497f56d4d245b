# For Envoy 1.38 or newer.
# Envoy asks Sluice with its filter for external processing. Policies read request.path and the like,
# claims that jwt_authn has verified, and the response.
# `kubectl sluice config envoy` has printed this file for these values. Run it again when one of them changes.
#   domain        shop
#   wait          none
#   application   app:8080
#   enforcers     enforcer-1:8081, enforcer-2:8081, enforcer-3:8081
#   balancer      none
#   in an outage  requests pass
static_resources:
  listeners:
  - address: {socket_address: {address: "::", port_value: 80, ipv4_compat: true}}
    filter_chains:
    - filters:
      - name: envoy.filters.network.http_connection_manager
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: ingress
          use_remote_address: true     # the client's address is that of the connection, not what X-Forwarded-For says
          upgrade_configs: [{upgrade_type: websocket}]
          http2_protocol_options:      # the connection's window covers all streams, or waiting uploads would block admitted ones
            {max_concurrent_streams: 1000, initial_stream_window_size: 1048576, initial_connection_window_size: 2147483647}
          route_config:
            virtual_hosts:
            - name: all
              domains: ["*"]
              routes:
              - match: {prefix: /}
                route: {cluster: app}  # for requests of more than 15 s, add timeout: 0s
          http_filters:
          - name: sluice               # after your authentication, just before the router
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
              failure_mode_allow: true
              allow_mode_override: true  # an enforcer asks for the response if a limit needs it
              processing_mode: {request_header_mode: SEND, response_header_mode: SKIP}
              request_attributes:
              - source.address
              - connection.uri_san_peer_certificate  # source.principal; remove it if the listener has ACCEPT_UNTRUSTED
              - xds.node.user_agent_build_version.version.minor_number  # WebSockets need it with Envoy 1.37 to 1.39
              metadata_options: {forwarding_namespaces: {untyped: [envoy.filters.http.jwt_authn]}}
              message_timeout: 20s     # long enough to leave an enforcer that hangs
              # That timeout is for all tries. With message_timeout: 1s, a burst that stalls Envoy passes unchecked.
              max_message_timeout: 300s  # keeps an early response from timing out behind a large upload
              grpc_service:            # without a timeout, which would end the streams of long responses
                envoy_grpc: {cluster_name: sluice}
                retry_policy:          # another enforcer answers while one restarts
                  retry_on: connect-failure,refused-stream,reset,unavailable
                  retry_back_off: {base_interval: 0.005s, max_interval: 0.05s}
                  retry_host_predicate:
                  - name: envoy.retry_host_predicates.previous_hosts
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                  host_selection_retry_max_attempts: 3
                  num_retries: 3
                initial_metadata:
                - {key: sluice-domain, value: shop}
                - {key: sluice-message-timeout, value: 10s}   # lets large bodies wait; never more than message_timeout
                - {key: sluice-quota-headers, value: always}  # RateLimit on each 200, for a second message
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: app
    type: STRICT_DNS
    dns_lookup_family: V4_PREFERRED    # a name such as localhost has both families, but many servers listen only on IPv4
    load_assignment:
      cluster_name: app
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: app, port_value: 8080}}}
  - name: sluice
    type: STRICT_DNS
    dns_lookup_family: V4_PREFERRED    # a name such as localhost has both families, but many servers listen only on IPv4
    connect_timeout: 0.2s
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:          # with http2_protocol_options: {}, a client's tiny chunks make Envoy close the connection
          http2_protocol_options:
            max_outbound_frames: 10000000
            max_outbound_control_frames: 10000000
            connection_keepalive: {interval: 10s, interval_jitter: {value: 1}, timeout: 4s}  # requests leave an enforcer that hangs
    circuit_breakers:                  # by default, 1,024 open responses let all further requests pass unchecked
      thresholds:
      - {max_connections: 1000000, max_pending_requests: 1000000, max_requests: 1000000, max_retries: 1000000}
    health_checks:                     # an enforcer that hangs is excluded after a second or two
    - {timeout: 0.5s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, grpc_health_check: {}}
    common_lb_config: {healthy_panic_threshold: {value: 1}}  # or Envoy ignores the health checks once half of them fail
    upstream_connection_options: {tcp_keepalive: {keepalive_time: 1, keepalive_interval: 1}}
    upstream_bind_config:              # a connection to a node that has vanished ends after 2 s; remove this outside Linux
      socket_options: [{description: TCP_USER_TIMEOUT, level: 6, name: 18, int_value: 2000}]
    load_assignment:
      cluster_name: sluice
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: enforcer-1, port_value: 8081}}}
        - endpoint: {address: {socket_address: {address: enforcer-2, port_value: 8081}}}
        - endpoint: {address: {socket_address: {address: enforcer-3, port_value: 8081}}}
