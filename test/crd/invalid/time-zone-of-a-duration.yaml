# want: timeZone belongs to a rate per Day, Week, Month or Year: remove it, or use one of them
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - {name: a, algorithm: FixedWindow, rate: {requests: 5, per: 24h, timeZone: Europe/Berlin}}
