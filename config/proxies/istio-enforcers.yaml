# For enforcers with Istio's sidecars. A sidecar answers the pings of proxies itself, even if its enforcer hangs. With this
# file it pings the enforcer, and so frees the requests that wait there. It needs Istio 1.29 or newer.
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata: {name: sluice-enforcers, namespace: sluice-system}
spec:
  workloadSelector: {labels: {app.kubernetes.io/name: sluice, app.kubernetes.io/component: enforcer}}
  configPatches:
  - applyTo: CLUSTER
    match: {context: SIDECAR_INBOUND, cluster: {portNumber: 8081}}
    patch:
      operation: MERGE
      value:
        typed_extension_protocol_options:
          envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
            "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
            explicit_http_config:
              http2_protocol_options:
                max_outbound_frames: 10000000  # or a client's tiny chunks make the sidecar close the connection
                max_outbound_control_frames: 10000000
                connection_keepalive: {interval: 10s, interval_jitter: {value: 1}, timeout: 4s}
  - applyTo: NETWORK_FILTER
    match:
      context: SIDECAR_INBOUND
      listener: {portNumber: 8081, filterChain: {filter: {name: envoy.filters.network.http_connection_manager}}}
    patch:
      operation: MERGE                 # pings proxies as an enforcer does: a busy one keeps its connection, and a lost one frees its slots
      value:
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          http2_protocol_options:
            max_outbound_frames: 10000000
            max_outbound_control_frames: 10000000
            connection_keepalive: {interval: 1s, timeout: 25s}
---
# Replaces the circuit breaker of a mesh-wide DestinationRule, beyond which a flood would pass unchecked.
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: sluice, namespace: sluice-system}
spec:
  host: sluice.sluice-system.svc.cluster.local
  trafficPolicy: {connectionPool: {http: {http2MaxRequests: 1000000}}}
---
# In a mesh that denies by default, proxies could not ask the enforcers, and would fail open. This leaves access to the pool's
# own settings. If you narrow the rule, allow each proxy and the manager.
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: sluice-enforcers, namespace: sluice-system}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: sluice, app.kubernetes.io/component: enforcer}}
  rules: [{}]
