# want: with FairShare use weight or minimum
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: override-in-flight-of-fair-share}
spec:
  limits:
  - name: a
    key: [source.address]
    inFlight: {requests: 2, timeout: 1m}
    algorithm: FairShare
    overrides: [{key: [10.0.0.1], inFlight: {requests: 20}}]
