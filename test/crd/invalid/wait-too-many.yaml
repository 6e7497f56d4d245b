# want: should be less than or equal to 10000
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    inFlight: {requests: 1, timeout: 1m}
    wait: {upTo: 5s, requests: 10001}
