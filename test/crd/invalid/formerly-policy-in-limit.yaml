# want: write the name of a limit without its policy
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    formerly: {limit: api/monthly}
    rate: {requests: 10, per: 1h}
