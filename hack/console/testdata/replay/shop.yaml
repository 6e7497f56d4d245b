apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront, namespace: shop}
spec:
  limits:
  - {name: per-address, key: [source.address], rate: {requests: 40, per: 1m}}
  - {name: login, when: ["request.path == '/login'"], key: [source.address], algorithm: SlidingWindow, rate: {requests: 10, per: 10m}}
