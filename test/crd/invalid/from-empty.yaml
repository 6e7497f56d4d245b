# want: spec.limits[0].rate.from in body should have at least 1 properties
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FixedWindow
    rate: {requests: 1, per: Day, from: {}}
