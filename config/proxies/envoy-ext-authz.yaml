# For Envoy 1.38 or newer.
# Envoy asks Sluice before each request, with its filter for external authorization. Policies
# then read request.path and the like, and a 429 has a body that says why. Replace:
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
              routes:
              - match: {prefix: /}
                route: {cluster: app}
          http_filters:
          - name: sluice               # a name of its own, so that a route's settings for it never reach your ext_authz
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
              transport_api_version: V3
              failure_mode_allow: true              # fail open; false: clients get status_on_error
              status_on_error: {code: ServiceUnavailable}
              allowed_headers: {patterns: [{safe_regex: {regex: ".*"}}]}  # cookies too
              disallowed_headers:          # with these, a visitor could steer the call itself
                patterns: [{prefix: sluice-}, {exact: connection}, {exact: upgrade}, {safe_regex: {regex: "x-envoy-(upstream|retr|max|hedge).*"}}]
              encode_raw_headers: true              # or Envoy joins a repeated header, and it names a new client
              http_service:
                authorization_request:
                  headers_to_add:
                  - {key: x-forwarded-method, value: "%REQ(:method)%"}
                  - {key: x-forwarded-host, value: "%REQ(:authority)%"}
                  - {key: x-forwarded-uri, value: "%REQ(:path)%"}
                  - {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}
                  # After this time Envoy cancels the try and asks another enforcer. Don't hedge: both could charge.
                  - {key: x-envoy-upstream-rq-per-try-timeout-ms, value: "5000"}  # to wait: 6000
                authorization_response:
                  allowed_client_headers_on_success: {patterns: [{prefix: ratelimit}]}
                retry_policy:                       # another enforcer answers while one restarts
                  retry_on: connect-failure,reset,5xx
                  retry_host_predicate:
                  - name: envoy.retry_host_predicates.previous_hosts
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                  host_selection_retry_max_attempts: 3
                  # The timeout is for all tries: with a short one, a burst passes unchecked.
                  # To let requests wait for 5 s, make the five changes marked "to wait".
                  retry_back_off: {base_interval: 0.001s, max_interval: 10s}
                  num_retries: 2                    # to wait: 12
                path_override: /v1/auth/shop?headers=x-forwarded&hops=1              # to wait: append &wait=5s
                server_uri: {uri: "http://sluice", cluster: sluice, timeout: 10s}    # to wait: 21s, which is four waits and 1 s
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
    connect_timeout: 5s
    circuit_breakers:                  # by default, 1,024 waiting requests let further ones pass unchecked, and only 3 can retry
      thresholds:
      - max_pending_requests: 1000000
        max_requests: 1000000
        max_retries: 1000000
        # A burst waits for these connections. Thousands of new ones would outlast the timeout, above all with TLS.
        max_connections: 256           # to wait: 10000
    health_checks:                     # an enforcer that hangs is excluded after a second or two
    - timeout: 0.5s
      interval: 1s
      no_traffic_interval: 1s
      unhealthy_threshold: 1
      healthy_threshold: 1
      http_health_check: {path: /, expected_statuses: [{start: 200, end: 500}]}  # a 404 shows that it answers
    common_lb_config: {healthy_panic_threshold: {value: 1}}  # or Envoy ignores the health checks once half of them fail
    upstream_connection_options: {tcp_keepalive: {keepalive_time: 1, keepalive_interval: 1}}
    upstream_bind_config:              # a connection to a node that has vanished ends after 2 s; remove this outside Linux
      socket_options: [{description: TCP_USER_TIMEOUT, level: 6, name: 18, int_value: 2000}]
    load_assignment:
      cluster_name: sluice
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: enforcer-1, port_value: 8080}}}
        - endpoint: {address: {socket_address: {address: enforcer-2, port_value: 8080}}}
        - endpoint: {address: {socket_address: {address: enforcer-3, port_value: 8080}}}
