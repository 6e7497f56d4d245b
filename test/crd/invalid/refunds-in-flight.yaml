# want: a limit with inFlight has no tokens to refund
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, inFlight: {requests: 1, timeout: 1s}, refunds: Deny}
