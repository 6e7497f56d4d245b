# want: the name of a pool in the database is made of letters
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db}, poolName: "eu west"}}}
