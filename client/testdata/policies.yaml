# The policies of the examples in example_test.go.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront}
spec:
  domain: storefront
  limits:
  - {name: per-address, key: [source.address], rate: {requests: 2, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: reports}
spec:
  domain: reports
  limits:
  - {name: per-customer, key: ["descriptor['customer']"], rate: {requests: 2, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models}
spec:
  domain: models
  limits:
  - {name: tokens, key: ["descriptor['customer']"], rate: {requests: 10000, per: Year}, algorithm: FixedWindow, charge: Always}
