# want: spec.gateways[0].onFailure: Unsupported value: "Allow"
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: public, onFailure: Allow}]}
