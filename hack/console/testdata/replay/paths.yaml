apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront, namespace: shop}
spec:
  limits:
  - {name: per-path, key: [request.path], mode: Shadow, rate: {requests: 5, per: 1s}}
  - {name: per-key, key: ["request.headers['x-api-key']"], rate: {requests: 10, per: 1s}}
