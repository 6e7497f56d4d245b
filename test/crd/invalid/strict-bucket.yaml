# want: strict belongs to algorithm SlidingWindow: remove it, or use SlidingWindow
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, strict: true, rate: {requests: 5, per: 1m}}
