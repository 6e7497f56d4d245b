apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: quota, namespace: shop}
spec:
  domain: quota
  limits:
  - {name: yearly, key: ["request.headers['x-work']"], rate: {requests: 10, per: 8760h}, sharing: Exact}
---
# A limit without a queue.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: paced, namespace: shop}
spec:
  domain: paced
  limits:
  - {name: rate, key: ["request.headers['x-work']"], rate: {requests: 2, per: 1s}, burst: 1, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: slot, namespace: shop}
spec:
  domain: slot
  limits:
  - {name: slot, key: ["request.headers['x-work']"], inFlight: {requests: 1, timeout: 1h}, wait: {upTo: 60s}}
  - {name: yearly, key: ["request.headers['x-work']"], rate: {requests: 10, per: 8760h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: brief, namespace: shop}
spec:
  domain: brief
  limits:
  - {name: slot, key: ["request.headers['x-work']"], inFlight: {requests: 1, timeout: 1s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: model, namespace: shop}
spec:
  domain: model
  usage: {format: OpenAI}
  limits:
  - {name: yearly, key: ["request.headers['x-work']"], rate: {requests: 10, per: 8760h}, cost: usage.total}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: stubborn, namespace: shop}
spec:
  domain: stubborn
  limits:
  - {name: slot, key: ["request.headers['x-work']"], inFlight: {requests: 20, timeout: 1h, keepAbandoned: 1h}}
  - {name: tokens, key: ["request.headers['x-work']"], rate: {requests: 1000, per: 8760h}}
