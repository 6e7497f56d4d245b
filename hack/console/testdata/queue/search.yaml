apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: search, namespace: shop}
spec:
  domain: search
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['x-customer']"]
    keyVisibility: Plain
    inFlight: {requests: 4, timeout: 10m}
    wait: {upTo: 60s}
