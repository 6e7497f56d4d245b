# want: write a key of the Secret, such as uri
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db, key: ../gossip/keys}}}}
