# want: secretRef: Required value
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {}}}
