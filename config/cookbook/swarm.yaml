# 50 requests a second for all visitors together, so that a swarm of crawlers with ever new addresses cannot crowd out customers.
# During a swarm, honest visitors are denied too. Your proxy must set x-customer, and remove it if a client sends it.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: swarm
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: all-visitors
    when: ["!('x-customer' in request.headers)"]
    rate: {requests: 50, per: 1s}
