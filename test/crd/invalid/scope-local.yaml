# want: with sharing Local each enforcer counts for itself
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Global, sharing: Local, rate: {requests: 1, per: 1h}}
