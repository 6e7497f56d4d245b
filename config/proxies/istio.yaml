# The ingress gateway of Istio 1.22 or newer asks Sluice before each request, after its own authentication. Replace:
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
          allowed_headers: {patterns: [{exact: x-api-key}]}  # each header that a policy reads
          encode_raw_headers: true   # or Envoy joins a repeated header, and it names a new client
          http_service:
            server_uri: {uri: "http://sluice", cluster: "outbound|8080||sluice.sluice-system.svc.cluster.local", timeout: 0.25s}
            path_prefix: /v1/auth/shop  # Envoy appends the path of the request
            authorization_request:
              headers_to_add: [{key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}]
            authorization_response:
              allowed_client_headers_on_success: {patterns: [{prefix: ratelimit}]}
---
# An enforcer that hangs is excluded after three late answers.
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: sluice, namespace: istio-ingress}
spec:
  host: sluice.sluice-system.svc.cluster.local
  trafficPolicy:
    connectionPool: {tcp: {connectTimeout: 0.1s}}
    outlierDetection: {consecutive5xxErrors: 3, interval: 1s, baseEjectionTime: 2s, maxEjectionPercent: 100}
