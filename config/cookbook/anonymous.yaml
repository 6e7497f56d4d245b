# 60 requests an hour for each address without a verified user.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: anonymous
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: per-address
    when: ["jwt['sub'] == ''"]
    key: ["source.address.network(64)"]
    algorithm: FixedWindow
    rate: {requests: 60, per: 1h}
