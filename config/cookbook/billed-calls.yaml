# 10,000 calls a month for each account, in all regions together. The usage view has each account's calls for its bill.
# Apply this file in each cluster. Their pools need the same database in spec.storage.postgres.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: billed-calls
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: monthly
    when: ["jwt['account'] != '' || jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['account']"]
    keyVisibility: Plain
    algorithm: FixedWindow
    rate: {requests: 10000, per: Month}
    scope: Global
