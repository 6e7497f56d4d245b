# Policies of the Gateway, of a rule, and of two more routes.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: edge, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  limits:
  - {name: per-user, key: ["jwt['sub']"], rate: {requests: 5, per: 24h}, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart, sectionName: checkout}]
  limits:
  - {name: per-user, key: ["jwt['sub']"], rate: {requests: 1, per: 24h}, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: account, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: account}]
  limits:
  - {name: per-address, key: [source.address], rate: {requests: 2, per: 24h}, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: coupons, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: coupons}]
  limits:
  - {name: guesses, key: ["jwt['sub']"], cost: "response.status == 404 ? 1 : 0", rate: {requests: 2, per: 24h}, sharing: Exact}
