# want: onDeny.status
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  domain: a
  limits:
  - {name: b, rate: {requests: 1, per: 1s}, onDeny: {status: 200}}
