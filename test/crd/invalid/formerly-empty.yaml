# want: write the former name
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    formerly: {}
    rate: {requests: 10, per: 1h}
