# want: spec.limits[0].overrides[0].until
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    key: [request.path]
    overrides: [{key: [a], deny: true, until: 1h}]
