# want: algorithm FairShare divides the capacity of one pool
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, key: [request.host], algorithm: FairShare, rate: {requests: 9, per: 1h}}
