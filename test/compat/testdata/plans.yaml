# Limits with a table, a queue, a body, and answers of their own.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: plans, namespace: shop}
spec:
  domain: plans
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: main
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 1, per: Year, from: {requests: "int(row['quota'])"}}
    overrides:
    - {when: ["row['org'] == ''"], deny: true}
    - {when: ["row['plan'] == 'pro'"], unlimited: true}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: queue, namespace: shop}
spec:
  domain: queue
  limits:
  - {name: main, inFlight: {requests: 1, timeout: 10m}, wait: {upTo: 5s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  limits:
  - name: main
    key: ["request.json['model']"]
    rate: {requests: 1, per: 1000h}
    onDeny: {status: 402, message: Buy more., format: OpenAI}
