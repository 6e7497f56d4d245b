# 10 price look-ups in two minutes for each session. A client chooses its cookies, so limit its address too.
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
    key: ["request.cookies['session']"]
    rate: {requests: 10, per: 2m}
