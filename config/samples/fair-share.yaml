# A search service can answer 200 requests a second. Each active client has a guaranteed part of
# them, and may borrow what the others leave. docs/shares.md explains it.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: search
  namespace: shop
spec:
  domain: search
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['x-api-key']"] # which your proxy has verified
    rate: {requests: 200, per: 1s}
    overrides:
    - {key: ["gold-*"], weight: 3}
    - {key: [checkout], minimum: 50}
