# The limits of the pools whose database save.sh saves. The tests of package dbsync have the same ones.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: pool, namespace: shop}
spec:
  domain: pool
  limits:
  - {name: pool, key: [request.path], rate: {requests: 1000, per: Year}, algorithm: FixedWindow, keyVisibility: Plain}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: global, namespace: shop}
spec:
  domain: global
  limits:
  - {name: global, key: [request.path], rate: {requests: 1000, per: Year}, algorithm: FixedWindow, keyVisibility: Plain, scope: Global}
