# The ingress gateway of Istio 1.29 or newer asks Sluice before each request, after its own authentication. Replace:
#   istio-ingress    the namespace of the gateway; with istioctl it is istio-system
#   istio: ingress   a label of its pods, see `kubectl get pods -A -l istio -L istio`; with istioctl
#                    it is istio: ingressgateway. With a wrong one, nothing is limited.
#   auth/shop        spec.domain of the RateLimitPolicy
#
# For a Gateway of the Gateway API, use spec.targetRefs in your policies instead: the manager writes the filter.
# See docs/gateway-api.md.
#
# This is no AuthorizationPolicy with action CUSTOM: beside one of yours, that would deny all requests.
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata:
  name: sluice
  namespace: istio-ingress
  annotations: {envoyfilter.istio.io/referenced-services: sluice.sluice-system.svc.cluster.local}
spec:
  workloadSelector: {labels: {istio: ingress}}
  configPatches:
  - applyTo: HTTP_FILTER
    match:
      context: GATEWAY
      listener: {filterChain: {filter: {name: envoy.filters.network.http_connection_manager, subFilter: {name: envoy.filters.http.router}}}}
    patch:
      operation: INSERT_BEFORE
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
            server_uri: {uri: "http://sluice", cluster: "outbound|8080||sluice.sluice-system.svc.cluster.local", timeout: 10s}  # with a short one, a burst passes unchecked
            path_prefix: /v1/auth/shop  # Envoy appends the path of the request
            authorization_request:
              headers_to_add:
              - {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}
              # After this time Envoy cancels the try and asks another enforcer. Don't hedge: both could charge.
              - {key: x-envoy-upstream-rq-per-try-timeout-ms, value: "5000"}
            authorization_response:
              allowed_client_headers_on_success: {patterns: [{prefix: ratelimit}]}
            retry_policy:            # another enforcer answers if one is lost
              retry_on: connect-failure,reset,5xx
              retry_host_predicate:
              - name: envoy.retry_host_predicates.previous_hosts
                typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
              host_selection_retry_max_attempts: 3
              retry_back_off: {base_interval: 0.001s, max_interval: 10s}
              num_retries: 2
  - applyTo: CLUSTER
    match: {context: GATEWAY, cluster: {name: "outbound|8080||sluice.sluice-system.svc.cluster.local"}}
    patch:
      operation: MERGE               # an enforcer that hangs is excluded after a second or two
      value:
        ignore_health_on_host_removal: true
        common_lb_config: {healthy_panic_threshold: {value: 1}}
        health_checks:
        - timeout: 0.5s
          interval: 1s
          no_traffic_interval: 1s
          unhealthy_threshold: 1
          healthy_threshold: 1
          http_health_check: {host: sluice, path: /, expected_statuses: [{start: 200, end: 500}]}  # a 404 shows that it answers
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: sluice, namespace: istio-ingress}
spec:
  host: sluice.sluice-system.svc.cluster.local
  trafficPolicy:
    connectionPool: {tcp: {connectTimeout: 5s, maxConnections: 256}}  # thousands of handshakes would outlast the timeout
