# want: usage.price needs a price list
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  usage: {format: Auto}
  limits:
  - {name: one, cost: usage.price, rate: {requests: 1, per: 1h}}
