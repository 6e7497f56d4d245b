# The first policy.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  limits:
  - {name: per-user, key: ["jwt['sub']"], rate: {requests: 3, per: 24h}, sharing: Exact}
