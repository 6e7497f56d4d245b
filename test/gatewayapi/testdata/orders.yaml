# A route without the filter. Traefik would not find a Middleware with the dot of its name.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: orders, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: orders.v1}]
  limits:
  - name: per-address
    when: ["request.path == '/orders/new'", "route.name == 'orders.v1'"]
    key: [source.address]
    rate: {requests: 1, per: 24h}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: orders.v1, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /orders}}]
    backendRefs: [{group: traefik.io, kind: TraefikService, name: app@file}]
