# The limits for the comparison of a replay with a real nginx. The path selects the limit, and ?user= is the client.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: replayed, namespace: shop}
spec:
  domain: shop
  limits:
  - name: bucket
    when: ["request.path == '/bucket'"]
    key: ["request.query['user']"]
    rate: {requests: 1, per: 1s}
    burst: 100
    overrides:
    - key: [partner]
      unlimited: true
  - name: window
    when: ["request.path == '/window'"]
    key: ["request.query['user']"]
    algorithm: FixedWindow
    rate: {requests: 20, per: 1s}
