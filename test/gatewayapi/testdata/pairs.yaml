# A Gateway of Traefik and one of Istio, at which requests may wait.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: traefik, namespace: shop}
spec: {gatewayClassName: traefik, listeners: [{name: web, protocol: HTTP, port: $PORT_traefik}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: istio}
spec: {controllerName: istio.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: istio, namespace: shop}
spec: {gatewayClassName: istio, listeners: [{name: web, protocol: HTTP, port: 80}]}
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default, namespace: sluice-system}
spec:
  serviceName: default-enforcers
  gateways:
  - {namespace: shop, name: traefik, maxWait: 20s}
  - {namespace: shop, name: istio, maxWait: 60s, onFailure: Deny}
