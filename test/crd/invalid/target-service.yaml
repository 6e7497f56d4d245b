# want: a target is a Gateway, an HTTPRoute or a GRPCRoute: use one of these kinds, with group gateway.networking.k8s.io
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  targetRefs:
  - {group: "", kind: Service, name: cart}
  limits:
  - {name: a, rate: {requests: 5, per: 1m}}
