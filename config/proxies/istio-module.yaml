# Istio's ingress gateway decides requests itself, with Sluice as a dynamic module. It needs Istio 1.31 or
# newer, and the volumes of istio-module-values.yaml. Replace:
#   istio-ingress   the namespace of the gateway
#   domain          spec.domain of the RateLimitPolicy
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata: {name: sluice, namespace: istio-ingress}
spec:
  workloadSelector: {labels: {sluice.dev/module: "true"}}  # istio-module-values.yaml sets it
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
          "@type": type.googleapis.com/envoy.extensions.filters.http.dynamic_modules.v3.DynamicModuleFilter
          dynamic_module_config: {name: sluice}
          filter_name: sluice
          filter_config:
            "@type": type.googleapis.com/google.protobuf.Struct
            value:
              domain: shop
              peers: dns:default-enforcers.sluice-system:7946
              gossipKeyFile: /etc/sluice/gossip/keys
  - applyTo: NETWORK_FILTER
    match:
      context: GATEWAY
      listener: {filterChain: {filter: {name: envoy.filters.network.http_connection_manager}}}
    patch:
      operation: MERGE  # the largest window of HTTP/2; with a small one, waiting uploads block admitted ones
      value:
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          http2_protocol_options: {initial_connection_window_size: 2147483647}
