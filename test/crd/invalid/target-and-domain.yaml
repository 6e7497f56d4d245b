# want: a policy applies to its targetRefs or to a domain: remove one of them
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  domain: shop
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}
  limits:
  - {name: a, rate: {requests: 5, per: 1m}}
