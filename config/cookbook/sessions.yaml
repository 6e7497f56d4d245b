# 10 price look-ups in two minutes for each session. A client chooses its cookies, so its address has a limit too.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: sessions
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api, sectionName: prices}
  limits:
  - name: per-session
    when: ["request.cookies['session'] != ''"]
    key: ["request.cookies['session']"]
    rate: {requests: 10, per: 2m}
  - name: per-address
    key: ["source.address.network(64)"]
    rate: {requests: 30, per: 2m}
