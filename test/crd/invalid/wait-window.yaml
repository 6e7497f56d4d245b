# want: a request can wait for a slot or for a token bucket
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    algorithm: FixedWindow
    key: [request.path]
    rate: {requests: 1, per: 1s}
    wait: {upTo: 5s}
