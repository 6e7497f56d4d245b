# 1,000 updates an hour for each payment, whoever sends them.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: per-object
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: updates
    when: ["request.method == 'POST'", "request.path.matches('(?i)^/v1/payments/')"]
    key: ["request.path.split('/')[3]"]
    rate: {requests: 1000, per: 1h}
