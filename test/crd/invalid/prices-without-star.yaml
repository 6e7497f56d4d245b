# want: a model that is not listed needs a price too
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  usage:
    format: Auto
    prices:
    - {model: "small", input: "1", output: "2"}
  limits:
  - {name: one, cost: usage.price, rate: {requests: 1, per: 1h}}
