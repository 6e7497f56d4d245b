# Your workers call a vendor that allows 10 calls a second, and 4 at once. They wait their turn, and batch jobs get what
# interactive work leaves.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: vendor
  namespace: shop
spec:
  domain: vendor
  limits:
  - name: parallel
    algorithm: FairShare
    key: ["request.headers['x-work']"]
    inFlight: {requests: 4, timeout: 1m}
    wait: {upTo: 60s}
    overrides:
    - {key: [batch], priority: Low, minimum: 1}
  - name: rate
    algorithm: FairShare
    key: ["request.headers['x-work']"]
    rate: {requests: 8, per: 1s} # below the vendor's, because calls can catch up with each other on their way
    burst: 1
    wait: {upTo: 60s}
    overrides:
    - {key: [batch], priority: Low, minimum: 1}
