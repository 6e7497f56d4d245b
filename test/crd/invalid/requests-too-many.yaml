# want: should be less than or equal to 1000000000000000
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, algorithm: FixedWindow, rate: {requests: 1000000000000001, per: Month}}
