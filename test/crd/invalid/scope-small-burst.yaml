# want: scope Global needs a rate that takes more than a minute to refill
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, rate: {requests: 6000, per: 1h}, burst: 100}
