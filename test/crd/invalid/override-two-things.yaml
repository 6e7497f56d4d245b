# want: an override needs exactly one of rate, inFlight, unlimited: true and deny: true
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    key: [request.path]
    overrides: [{key: [a], unlimited: true, deny: true}]
