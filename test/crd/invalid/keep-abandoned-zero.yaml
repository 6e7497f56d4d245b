# want: use the longest time that the work takes
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: one, key: [request.path], inFlight: {requests: 1, timeout: 1m, keepAbandoned: 0s}}
