# want: with scope Global the rate of each override
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, key: [request.host], rate: {requests: 1, per: 1h}, overrides: [{key: [a], rate: {requests: 6000, per: 1h}, burst: 100}]}
