# want: Duplicate value
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db}}}, tables: [{namespace: shop}, {namespace: shop}]}
