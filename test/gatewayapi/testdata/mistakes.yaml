# A route with a policy that has one mistake in each limit but the last.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: mistakes, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /mistakes}}, {path: {value: /grpc.health.v1.Health}}]
    filters: [{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: sluice-mistakes}}]
    backendRefs: [{group: traefik.io, kind: TraefikService, name: app@file}]
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: mistakes, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: mistakes}]
  limits:
  - {name: lower-case, when: ["request.method == 'post'"], rate: {requests: 1, per: 24h}}
  - {name: claims, key: ["jwt['sub']"], rate: {requests: 1, per: 24h}}
  - {name: misspelled, key: ["request.headers['x-taem']"], rate: {requests: 10000, per: 1s}}
  - {name: calls, when: ["request.path.startsWith('/grpc.')"], rate: {requests: 1, per: 24h}}
