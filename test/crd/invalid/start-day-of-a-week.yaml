# want: startDay is a day from 1 to 31 with per: Month, or from 1 (Monday) to 7 with per: Week: change it, or remove it
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, algorithm: FixedWindow, rate: {requests: 5, per: Week, startDay: 8}}
