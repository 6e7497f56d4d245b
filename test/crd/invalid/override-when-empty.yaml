# want: spec.limits[0].overrides[0].when in body should have at least 1 items
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    overrides: [{when: [], deny: true}]
