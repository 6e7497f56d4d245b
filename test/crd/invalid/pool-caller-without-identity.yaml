# want: set either serviceAccount or certificateName
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{namespaces: [shop]}]}
