# want: a client that has used up its rate either waits or is banned
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    wait: {upTo: 5s}
    ban: 1m
