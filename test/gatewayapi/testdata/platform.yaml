# What a platform team applies once. The enforcer is a process here, so the pool has a serviceName.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: traefik
  listeners: [{name: web, protocol: HTTP, port: $PORT_edge}]
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default, namespace: sluice-system}
spec:
  serviceName: default-enforcers
  gateways:
  - {namespace: shop, name: edge}
  - {namespace: shop, name: direct}
  - {namespace: shop, name: inner}
  - {namespace: shop, name: balanced, trustedHops: 1}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects: [{kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}]
---
# The user's authentication, and a route without limits. An EndpointSlice cannot have a loopback address,
# so Traefik reads the application's address from a file.
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: login, namespace: shop}
spec:
  forwardAuth: {address: $APP/login}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: catalog, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /catalog}}]
    backendRefs: [{group: traefik.io, kind: TraefikService, name: app@file}]
