# 10 requests a minute to /status for each address, except for a partner's network.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: partners
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: status
    when: ["request.path.matches('(?i)^/status/?([.;].*)?$')"]
    key: ["source.address.network(64)"]
    rate: {requests: 10, per: 1m}
    overrides:
    - {key: [203.0.113.0/24], unlimited: true}
