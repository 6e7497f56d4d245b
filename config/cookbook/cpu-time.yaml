# 90 s of CPU time a minute for each user. The application reports milliseconds in a header.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: cpu-time
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: cpu
    when: ["jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['sub']"]
    cost: int(response.headers['x-cpu-ms'])
    rate: {requests: 90000, per: 1m}
