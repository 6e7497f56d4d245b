# At most 100 requests of a user at the same time.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: concurrent
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: concurrent
    when: ["jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['sub']"]
    inFlight: {requests: 100, timeout: 1m}
