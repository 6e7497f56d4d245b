# want: an override selects clients by key or when: add one of them
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    overrides: [{deny: true}]
