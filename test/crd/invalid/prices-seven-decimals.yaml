# want: write a number from 0 to 999999999
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  usage:
    format: Auto
    prices:
    - {model: "*", input: "0.0000001", output: "2"}
  limits:
  - {name: one, cost: usage.price, rate: {requests: 1, per: 1h}}
