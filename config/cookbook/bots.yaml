# 50 requests a second for each bot, or for each address without one. Interactions are exempt.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: bots
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: global
    when: ["route.rule != 'interactions'"]
    key: ["jwt['sub'] != '' ? 'bot ' + jwt['sub'] : source.address.network(64)"]
    rate: {requests: 50, per: 1s}
