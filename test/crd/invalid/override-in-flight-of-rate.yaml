# want: inFlight of an override needs a limit with inFlight
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: override-in-flight-of-rate}
spec:
  limits:
  - name: a
    key: [source.address]
    rate: {requests: 1, per: 1s}
    overrides: [{key: [10.0.0.1], inFlight: {requests: 20}}]
