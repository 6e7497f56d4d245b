apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: formerly}
spec:
  limits:
  - name: one
    formerly: {policy: api.v1, limit: monthly}
    rate: {requests: 10, per: 1h}
