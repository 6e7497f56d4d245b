# The limits of pauses.go. They deny nothing, so that the counts show how often each request was charged.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: requests, namespace: shop}
spec:
  domain: shop
  limits:
  - {name: billed, key: ["request.headers['x-api-key']"], algorithm: SlidingWindow, rate: {requests: 100000, per: 24h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: descriptors, namespace: shop}
spec:
  domain: shop-descriptors
  limits:
  - {name: billed, key: ["descriptor['api_key']"], algorithm: SlidingWindow, rate: {requests: 100000, per: 24h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exports, namespace: shop}
spec:
  domain: exports
  limits:
  - name: slots
    key: ["descriptor['customer']"]
    inFlight: {requests: 1000, timeout: 10m, slot: "descriptor['request_id']"}
    onUnreachable: Admit # the frozen enforcer may own the slots
