# Memory for the tables of three namespaces.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: tables}
spec:
  storage: {postgres: {secretRef: {name: db}}}
  tables: [{namespace: shop}, {namespace: blog, maxSize: 1Mi}, {namespace: api, maxSize: 99Gi}]
