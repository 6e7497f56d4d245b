# want: the name of a ServiceAccount is made of lower case letters, digits, '-' and '.'
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{serviceAccount: {namespace: edge, name: "*"}, namespaces: [shop]}]}
