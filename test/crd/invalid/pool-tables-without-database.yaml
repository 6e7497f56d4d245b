# want: the rows of tables are in PostgreSQL
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {}, tables: [{namespace: shop}]}
