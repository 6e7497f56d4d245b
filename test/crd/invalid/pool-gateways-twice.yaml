# want: spec.gateways[1]: Duplicate value
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: public}, {namespace: edge, name: public, onFailure: Deny}]}
