# What an application team applies.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /cart}}]
    filters:
    - {type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: login}}
    - {type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: sluice-cart}}
    backendRefs: [{group: traefik.io, kind: TraefikService, name: app@file}]
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  limits:
  - {name: per-team, key: ["request.headers['x-team']"], rate: {requests: 2, per: 24h}}
