apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  limits:
  - {name: parallel, inFlight: {requests: 10, timeout: 1m}}
