# want: spec.callers[0].namespaces[0]
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{serviceAccount: {namespace: edge, name: envoy}, namespaces: ['shop*']}]}
