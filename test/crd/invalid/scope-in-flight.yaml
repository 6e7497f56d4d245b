# want: pools do not share the slots of inFlight
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, inFlight: {requests: 1, timeout: 1h}}
