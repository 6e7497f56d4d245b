apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: gateways}
spec:
  gateways:
  - {namespace: edge, name: public}
  - {namespace: edge, name: internal.v2, onFailure: Deny}
  - {namespace: edge, name: balanced, trustedHops: 1, implementation: Istio}
