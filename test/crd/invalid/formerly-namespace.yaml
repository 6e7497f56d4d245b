# want: write the name of a policy without a namespace
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    formerly: {policy: bank/api}
    rate: {requests: 10, per: 1h}
