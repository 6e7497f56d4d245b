# want: the name of a Gateway is made of lower case letters, digits, '-' and '.'
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: edge/public}]}
