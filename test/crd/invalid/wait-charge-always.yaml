# want: charge Always counts work that is already done
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    wait: {upTo: 5s}
    charge: Always
