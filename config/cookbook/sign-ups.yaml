# 10 new accounts in three hours for each address, and 500 for each /48 network.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: sign-ups
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api, sectionName: sign-up}
  limits:
  - name: per-address
    key: [source.address]
    rate: {requests: 10, per: 3h}
  - name: per-network
    key: ["source.address.network(48)"]
    rate: {requests: 500, per: 3h}
    sharing: Exact
