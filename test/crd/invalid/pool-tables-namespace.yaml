# want: the name of a namespace is made of lower case letters
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db}}}, tables: [{namespace: "*"}]}
