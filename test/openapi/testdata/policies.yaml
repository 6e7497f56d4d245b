apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront, namespace: shop}
spec:
  domain: storefront
  limits:
  - name: per-key
    key: ["request.headers['x-api-key']"]
    rate: {requests: 2, per: 1h}
    refunds: Deny
    overrides:
    - {key: [banned], deny: true}
    - {key: [partner], unlimited: true}
  - {name: trial, mode: Shadow, key: ["request.headers['x-api-key']"], rate: {requests: 1, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  limits:
  - {name: tokens, key: ["descriptor['api_key']"], rate: {requests: 10000, per: 8760h}, charge: Always}
---
# A limit without records, whose holds cannot be settled after their timeout.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: searches, namespace: shop}
spec:
  domain: searches
  limits:
  - {name: all, key: ["descriptor['api_key']"], rate: {requests: 1000000, per: 1m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: chat, namespace: shop}
spec:
  domain: chat
  limits:
  - {name: calls, rate: {requests: 100, per: 8760h}}
  - name: spend
    rate: {requests: 1000, per: 8760h}
    cost: "descriptor['api_key'] == 'staff' && usage.model == 'large' ? 0 : usage.total * int(response.headers['x-price']) + int(response.trailers['x-fee'])"
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  limits:
  - {name: per-key, key: ["request.headers['x-api-key']"], rate: {requests: 2, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: paid, namespace: shop}
spec:
  domain: paid
  limits:
  - {name: plain, key: [request.path], rate: {requests: 1, per: 1h}, overrides: [{key: [/plain], deny: true}], onDeny: {status: 402}}
  - {name: model, key: [request.path], rate: {requests: 1, per: 1h}, overrides: [{key: [/model], deny: true}], onDeny: {format: OpenAI, quotaHeaders: Hide}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: calls, namespace: shop}
spec:
  domain: calls
  limits:
  - {name: all, rate: {requests: 1, per: 1h}, onDeny: {format: JSONRPC}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: jobs, namespace: shop}
spec:
  domain: jobs
  limits:
  - {name: parallel, inFlight: {requests: 10, timeout: 1h}}
  - {name: own, key: [request.path], inFlight: {requests: 10, timeout: 1h, keepAbandoned: 1m}}
