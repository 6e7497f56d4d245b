# want: rate.requests above 1000000000 needs algorithm FixedWindow: use it, or a larger unit
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, rate: {requests: 1000000001, per: 1s}}
