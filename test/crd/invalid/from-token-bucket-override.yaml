# want: rate.from needs algorithm FixedWindow
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    overrides: [{when: ["true"], rate: {requests: 1, per: 1h, from: {requests: "5"}}}]
