apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: refunds}
spec:
  limits:
  - {name: paid, rate: {requests: 100, per: 24h}, refunds: Deny}
  - {name: free, rate: {requests: 100, per: 1s}, refunds: Allow}
