# want: a priority orders the clients that wait
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    key: [request.path]
    inFlight: {requests: 1, timeout: 1m}
    wait: {upTo: 5s}
    overrides: [{key: [a], priority: Low}]
