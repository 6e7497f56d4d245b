# want: write a whole number of Mi or Gi
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db}}}, tables: [{namespace: shop, maxSize: 256MB}]}
