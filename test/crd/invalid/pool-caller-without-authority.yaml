# want: certificateName in callers needs tls.clientValidation, which says whose certificates are valid: set it, or use serviceAccount
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{certificateName: edge.example.org, namespaces: [shop]}]}
