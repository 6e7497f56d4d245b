# The limits for the checks of the hook. Each route has one purpose.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart, sectionName: checkout}]
  limits:
  - {name: user, key: ["jwt['sub']"], rate: {requests: 3, per: 24h}, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: login}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: down}
  limits:
  - {name: failures, key: ["request.headers['x-user']"], rate: {requests: 2, per: 24h}, cost: "response.status == 401 ? 1 : 0", sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: model, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: model}]
  usage: {format: OpenAI}
  limits:
  - {name: tokens, key: ["request.headers['x-user']"], rate: {requests: 100, per: 24h}, cost: usage.total, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: streams, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: streams}]
  usage: {format: OpenAI}
  limits:
  - {name: tokens, key: ["request.headers['x-user']"], rate: {requests: 1000000, per: 1h}, cost: usage.total}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: export, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: export}]
  limits:
  - {name: parallel, key: ["request.headers['x-user']"], inFlight: {requests: 1, timeout: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: calls, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: GRPCRoute, name: calls}]
  limits:
  - {name: successes, key: ["request.headers['x-user']"], rate: {requests: 3, per: 24h}, cost: "response.trailers['grpc-status'] == '0' ? 2 : 0", sharing: Exact}
---
# This limit denies each request, so one that passes was not checked.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: closed, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: closed}]
  limits:
  - {name: never, rate: {requests: 1, per: 1s}, cost: "2"}
