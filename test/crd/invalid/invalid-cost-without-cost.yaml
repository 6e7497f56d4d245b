# want: onInvalidCost is about the expression in cost: add one, or remove onInvalidCost
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    onInvalidCost: Deny
