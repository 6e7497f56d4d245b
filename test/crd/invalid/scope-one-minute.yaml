# want: scope Global needs a rate that takes more than a minute to refill
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, algorithm: FixedWindow, charge: Always, ban: 1h, rate: {requests: 7, per: 1m}}
