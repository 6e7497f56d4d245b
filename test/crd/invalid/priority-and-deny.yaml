# want: an override needs exactly one of
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FairShare
    key: [request.path]
    inFlight: {requests: 1, timeout: 1m}
    wait: {upTo: 5s}
    overrides: [{key: [a], priority: Low, deny: true}]
