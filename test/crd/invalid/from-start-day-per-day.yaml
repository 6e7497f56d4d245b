# want: from.startDay belongs to a rate per Week or Month
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FixedWindow
    rate: {requests: 1, per: Day, from: {startDay: "5"}}
