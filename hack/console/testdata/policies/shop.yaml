apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront, namespace: shop}
spec:
  domain: storefront
  limits:
  - {name: per-customer, key: ["request.headers['x-customer']"], keyVisibility: Plain, rate: {requests: 10, per: 1s}}
  - {name: search, when: ["request.path == '/search'"], key: ["request.headers['x-api-key']"], rate: {requests: 1000, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: backend, namespace: shop}
spec:
  domain: storefront
  limits:
  - {name: capacity, rate: {requests: 80, per: 1s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: login, namespace: accounts}
spec:
  domain: login
  limits:
  - {name: attempts, key: [source.address], algorithm: SlidingWindow, rate: {requests: 20, per: 1m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: checkout-trial, namespace: shop}
spec:
  domain: storefront
  limits:
  - {name: stricter, key: ["request.headers['x-customer']"], keyVisibility: Plain, mode: Shadow, rate: {requests: 5, per: 1s}}
