# All fields for a database.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: postgres}
spec:
  storage:
    postgres: {secretRef: {name: db, key: .url}, poolName: eu-1/default, retention: 3d, resetToJoin: true}
---
# Without volumes, the name of a pool may be as long as without storage.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: a23456789-123456789-123456789-123456789-12345678}
spec: {storage: {postgres: {secretRef: {name: db}, retention: 72h}}}
