# want: reserved keeps slots free in a queue
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FairShare
    key: [request.path]
    rate: {requests: 8, per: 1s}
    wait: {upTo: 5s}
    overrides: [{key: [/pay], minimum: 2, reserved: true}]
