# want: reserved keeps the slots of a minimum free
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FairShare
    key: [request.path]
    inFlight: {requests: 8, timeout: 1m}
    wait: {upTo: 5s}
    overrides: [{key: [/pay], weight: 2, reserved: true}]
