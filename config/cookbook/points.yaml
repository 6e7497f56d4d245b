# 900 points a minute for each user and endpoint. A read costs 1, and a write 5.
# An endpoint is a named rule of the route.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: points
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: per-endpoint
    when: ["jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['sub']", route.rule]
    cost: "request.method in ['GET', 'HEAD', 'OPTIONS'] ? 1 : 5"
    rate: {requests: 900, per: 1m}
