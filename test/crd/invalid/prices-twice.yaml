# want: Duplicate value
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  usage:
    format: Auto
    prices:
    - {model: "*", input: "1", output: "2"}
    - {model: "*", input: "3", output: "2"}
  limits:
  - {name: one, cost: usage.price, rate: {requests: 1, per: 1h}}
