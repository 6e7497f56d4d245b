# want: a policy applies to all listeners of a Gateway: remove sectionName, and select hosts with when
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: public, sectionName: https}
  limits:
  - {name: a, rate: {requests: 5, per: 1m}}
