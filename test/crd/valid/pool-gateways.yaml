apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: gateways}
spec:
  gateways:
  - {namespace: edge, name: public}
  - {namespace: edge, name: internal.v2, onFailure: Deny}
