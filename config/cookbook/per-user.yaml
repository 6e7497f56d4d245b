# 5,000 requests an hour for each user, over all their tokens. The proxy verifies the tokens.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: per-user
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  jwt: {issuer: "https://login.example.com"}
  limits:
  - name: per-user
    when: ["jwt['sub'] != ''"]
    key: ["jwt['sub']"]
    algorithm: FixedWindow
    rate: {requests: 5000, per: 1h}
