# want: the name of a namespace is made of lower case letters, digits and '-'
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: "*", name: public}]}
