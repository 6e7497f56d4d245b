# want: use a duration from 1s to 8784h (366 days), such as 10m or 1h30m
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, ban: 1d, rate: {requests: 5, per: 1m}}
