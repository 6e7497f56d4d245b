# want: a call that returns a named slot cannot say that its client has left
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: one, key: [request.path], inFlight: {requests: 1, timeout: 1m, keepAbandoned: 30s, slot: request.host}}
