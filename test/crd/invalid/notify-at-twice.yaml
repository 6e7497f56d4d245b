# want: Duplicate value
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FixedWindow
    rate: {requests: 1, per: Month}
    notifyAt: [80, 80]
