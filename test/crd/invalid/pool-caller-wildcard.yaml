# want: without wildcards
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{certificateName: '*.example.org', namespaces: [shop]}]}
