# Three more Gateways for generated routes, their policies, and the Middlewares that those routes use.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: direct, namespace: shop}
spec: {gatewayClassName: traefik, listeners: [{name: web, protocol: HTTP, port: $PORT_direct}]}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: direct, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: direct}]
  limits: [{name: all, when: ["request.headers['x-limit'] == 'direct'"], key: [source.address], rate: {requests: 2, per: 24h}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: inner, namespace: shop}
spec: {gatewayClassName: traefik, listeners: [{name: web, protocol: HTTP, port: $PORT_inner}]}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: inner, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: inner}]
  limits: [{name: all, when: ["request.headers['x-limit'] == 'inner'"], key: [source.address], rate: {requests: 2, per: 24h}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: balanced, namespace: shop}
spec: {gatewayClassName: traefik, listeners: [{name: web, protocol: HTTP, port: $PORT_balanced}]}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: balanced, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: balanced}]
  limits: [{name: all, when: ["request.headers['x-limit'] == 'balanced'"], key: [source.address], rate: {requests: 2, per: 24h}}]
---
{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {name: prefix, namespace: shop}, spec: {addPrefix: {prefix: /v1}}}
---
{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {name: allow, namespace: shop}, spec: {ipAllowList: {sourceRange: [127.0.0.0/8]}}}
---
{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {name: compress, namespace: shop}, spec: {compress: {}}}
