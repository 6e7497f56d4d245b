# want: serviceName means that you run the enforcers yourself
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {serviceName: theirs, callers: [{serviceAccount: {namespace: edge, name: envoy}, namespaces: [shop]}]}
