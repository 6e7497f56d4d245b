apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: in-flight-options}
spec:
  limits:
  - name: a
    key: [source.address]
    inFlight: {requests: 2, timeout: 1m}
    onUnreachable: LocalShare
    overrides: [{key: [10.0.0.1], inFlight: {requests: 20}}]
