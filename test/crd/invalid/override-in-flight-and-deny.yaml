# want: an override needs exactly one of rate, inFlight
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: override-in-flight-and-deny}
spec:
  limits:
  - name: a
    key: [source.address]
    inFlight: {requests: 2, timeout: 1m}
    overrides: [{key: [10.0.0.1], inFlight: {requests: 20}, deny: true}]
