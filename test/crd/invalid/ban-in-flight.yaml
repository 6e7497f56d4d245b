# want: a ban follows when a client has used up its own rate: remove ban from a limit with inFlight or algorithm FairShare
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, ban: 10m, inFlight: {requests: 5, timeout: 1m}}
