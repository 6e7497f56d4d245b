# The proxies of Envoy Gateway 1.9 or newer decide requests themselves, with Sluice as a dynamic module.
# First give them the gossip keys: config/guests/keys.yaml, with the namespace envoy-gateway-system.
# Set extensionApis.enableEnvoyPatchPolicy: true in the configuration of Envoy Gateway. Then replace:
#   edge, shop       the Gateway and its namespace
#   shop/edge/http   NAMESPACE/GATEWAY/LISTENER; repeat both patches for the first listener of each port
#   domain           spec.domain of the RateLimitPolicy
#   image            what `make push-module` prints, see docs/install.md#images
# Name the EnvoyProxy in spec.parametersRef of the GatewayClass.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: sluice, namespace: envoy-gateway-system}
spec:
  provider:
    type: Kubernetes
    kubernetes:
      envoyDeployment:
        initContainers:
        - name: sluice
          image: REGISTRY/envoy-module:VERSION
          args: [/modules]
          volumeMounts: [{name: modules, mountPath: /modules}]
        container:
          volumeMounts:
          - {name: modules, mountPath: /modules, readOnly: true}
          - {name: gossip-keys, mountPath: /etc/sluice/gossip, readOnly: true}
        pod:
          volumes:
          - {name: modules, emptyDir: {}}
          - {name: gossip-keys, secret: {secretName: sluice-gossip-keys}}
---
# This is no EnvoyExtensionPolicy: one of yours would replace it, or be replaced by it.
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
          "@type": type.googleapis.com/envoy.extensions.filters.http.dynamic_modules.v3.DynamicModuleFilter
          dynamic_module_config: {module: {local: {filename: /modules/libsluice.so}}}
          filter_name: sluice
          filter_config:
            "@type": type.googleapis.com/google.protobuf.Struct
            value:
              domain: shop
              peers: dns:default-enforcers.sluice-system:7946
              gossipKeyFile: /etc/sluice/gossip/keys
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: shop/edge/http
    operation:
      op: add  # the largest window of HTTP/2; with a small one, waiting uploads block admitted ones
      jsonPath: $..filters[?(@.name=="envoy.filters.network.http_connection_manager")].typed_config
      path: /http2_protocol_options/initial_connection_window_size
      value: 2147483647
