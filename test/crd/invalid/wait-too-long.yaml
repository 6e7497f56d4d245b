# want: use a duration from 1ms to 60s
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    inFlight: {requests: 1, timeout: 1m}
    wait: {upTo: 61s}
