# For Envoy 1.38 or newer.
# Envoy asks Sluice with its filter for external processing. Policies read request.path and the like,
# claims that jwt_authn has verified, and the response. Replace:
#   enforcer-1, -2, -3   the enforcers; in Kubernetes one line with default-enforcers.sluice-system,
#                        the headless Service, which lists all of them
#   app, 8080            your application
#   shop                 spec.domain of the RateLimitPolicy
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
              routes:                  # for a language model, add timeout: 0s to the route; the default is 15 s
              - match: {prefix: /}
                route: {cluster: app}
          http_filters:
          - name: sluice               # after your authentication, just before the router
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
              failure_mode_allow: true   # fail open; false: clients get 500 or 504
              allow_mode_override: true  # an enforcer asks for the response if a limit needs it
              processing_mode: {request_header_mode: SEND, response_header_mode: SKIP}
              request_attributes:
              - source.address
              - connection.uri_san_peer_certificate  # source.principal; remove it if the listener has ACCEPT_UNTRUSTED
              - xds.node.user_agent_build_version.version.minor_number  # WebSockets need it with Envoy 1.37 to 1.39
              metadata_options: {forwarding_namespaces: {untyped: [envoy.filters.http.jwt_authn]}}
              # To let requests wait for 5 s, make the three changes marked "to wait".
              message_timeout: 10s     # to wait: 40s, which is four waits and 20 s for an enforcer that hangs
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
                  num_retries: 3       # to wait: 12
                initial_metadata:
                - {key: sluice-domain, value: shop}
                - {key: sluice-message-timeout, value: 10s}   # lets large bodies wait; never more than message_timeout
                - {key: sluice-quota-headers, value: always}  # RateLimit on each 200, for a second message
                #- {key: sluice-max-wait, value: 5s}          # to wait: remove the first "#"
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: app
    type: STRICT_DNS
    load_assignment:
      cluster_name: app
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: app, port_value: 8080}}}
  - name: sluice
    type: STRICT_DNS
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
