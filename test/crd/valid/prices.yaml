apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: prices}
spec:
  usage:
    format: Auto
    prices:
    - {model: free, input: "0", output: "0"}
    - {model: "small*", input: "0.25", cachedInput: "0.000001", cacheWrite: "0.3", output: "2"}
    - {model: "*", input: "15", output: "999999999.999999"}
  limits:
  - {name: spend, cost: usage.price, algorithm: FixedWindow, rate: {requests: 5000000, per: Month}}
