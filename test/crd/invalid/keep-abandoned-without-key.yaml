# want: one client could keep the slots of all
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: one, inFlight: {requests: 1, timeout: 1m, keepAbandoned: 30s}}
