# Envoy Gateway 1.9 or newer asks Sluice before each request to a Gateway, after its own authentication.
# First set extensionApis.enableEnvoyPatchPolicy: true in its configuration. Then replace:
#   edge, shop       the Gateway and its namespace
#   shop/edge/http   NAMESPACE/GATEWAY/LISTENER; repeat that patch for the first listener of each port
#   auth/shop        spec.domain of the RateLimitPolicy
#
# With spec.targetRefs in your policies you need no such file: the manager writes the patch. See docs/gateway-api.md.
#
# This is no SecurityPolicy: one of yours would replace it, be replaced by it, or inherit its failing open.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: sluice, namespace: shop}
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  type: JSONPatch
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: shop/edge/http
    operation:
      op: add  # before the router
      jsonPath: $..http_filters[?(@.name=="envoy.filters.http.router")]
      value:
        name: sluice
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
          transport_api_version: V3
          failure_mode_allow: true   # fail open; false: clients get status_on_error
          status_on_error: {code: ServiceUnavailable}
          allowed_headers: {patterns: [{safe_regex: {regex: ".*"}}]}  # cookies too
          disallowed_headers:          # with these, a visitor could steer the call itself
            patterns: [{prefix: sluice-}, {exact: connection}, {exact: upgrade}, {safe_regex: {regex: "x-envoy-(upstream|retr|max|hedge).*"}}]
          encode_raw_headers: true   # or Envoy joins a repeated header, and it names a new client
          http_service:
            server_uri: {uri: "http://sluice", cluster: sluice, timeout: 10s}  # with a short one, a burst passes unchecked
            path_prefix: /v1/auth/shop  # Envoy appends the path of the request
            authorization_request:
              headers_to_add:
              - {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}
              # After this time Envoy cancels the try and asks another enforcer. Don't hedge: both could charge.
              - {key: x-envoy-upstream-rq-per-try-timeout-ms, value: "5000"}
            authorization_response:
              allowed_client_headers_on_success: {patterns: [{prefix: ratelimit}]}
            retry_policy:            # another enforcer answers while one restarts
              retry_on: connect-failure,reset,5xx
              retry_host_predicate:
              - name: envoy.retry_host_predicates.previous_hosts
                typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
              host_selection_retry_max_attempts: 3
              num_retries: 2
              retry_back_off: {base_interval: 0.001s, max_interval: 10s}
  - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
    name: sluice
    operation:
      op: add
      path: ""
      value:
        name: sluice
        type: STRICT_DNS
        connect_timeout: 5s
        health_checks:                     # an enforcer that hangs is excluded after a second or two
        - timeout: 0.5s
          interval: 1s
          no_traffic_interval: 1s
          unhealthy_threshold: 1
          healthy_threshold: 1
          http_health_check: {path: /, expected_statuses: [{start: 200, end: 500}]}  # a 404 shows that it answers
        common_lb_config: {healthy_panic_threshold: {value: 1}}  # or Envoy ignores the health checks once half of them fail
        upstream_connection_options: {tcp_keepalive: {keepalive_time: 1, keepalive_interval: 1}}
        upstream_bind_config:              # a connection to a node that has vanished ends after 2 s
          socket_options: [{description: TCP_USER_TIMEOUT, level: 6, name: 18, int_value: 2000}]
        circuit_breakers:                  # by default, a burst of 1,024 requests lets further ones pass unchecked, and only 3 can retry
          thresholds:
          - max_pending_requests: 1000000
            max_requests: 1000000
            max_retries: 1000000
            # A burst waits for these connections. Thousands of new ones would outlast the timeout, above all with TLS.
            max_connections: 256
        load_assignment:
          cluster_name: sluice
          endpoints:
          - lb_endpoints:  # the headless Service of the pool "default", which lists all its enforcers
            - endpoint: {address: {socket_address: {address: default-enforcers.sluice-system, port_value: 8080}}}
