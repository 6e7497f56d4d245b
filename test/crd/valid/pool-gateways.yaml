apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: gateways}
spec:
  gateways:
  - {namespace: edge, name: public}
  - {namespace: edge, name: internal.v2, onFailure: Deny, maxWait: 1s500ms}
  - {namespace: edge, name: balanced, trustedHops: 1, implementation: Istio}
