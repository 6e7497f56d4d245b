# want: use the name of a Service in the policy's namespace
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    inFlight: {requests: 1, timeout: 1m, perEndpointOf: {service: search.other}}
