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
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: monthly, namespace: shop}
spec:
  domain: monthly
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: main
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 1, per: Month, from: {requests: "int(row['quota'])", startDay: "int(row['day'])"}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: fair-queue, namespace: shop}
spec:
  domain: fair-queue
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: FairShare, rate: {requests: 1000, per: 1s}, wait: {upTo: 5s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: jobs, namespace: shop}
spec:
  domain: jobs
  limits:
  - {name: main, rate: {requests: 3, per: 1000h}}
  - {name: slots, inFlight: {requests: 1, timeout: 10m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: tools, namespace: shop}
spec:
  domain: tools
  limits:
  - {name: main, key: ["request.json['method']"], rate: {requests: 1, per: 1000h}, onDeny: {format: JSONRPC}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: batches, namespace: shop}
spec:
  domain: batches
  limits:
  - {name: main, cost: "int(request.json['n'])", rate: {requests: 100, per: 1000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: streams, namespace: shop}
spec:
  domain: streams
  usage: {format: OpenAI, streamOptions: Unchanged}
  limits:
  - {name: main, cost: usage.total, algorithm: FixedWindow, rate: {requests: 100000, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: renamed, namespace: shop}
spec:
  domain: renamed
  limits:
  - name: main
    formerly: {policy: first, limit: quota}
    key: ["request.headers['x-api-key']"]
    rate: {requests: 1, per: 1000h}
    overrides:
    - {key: [raised], rate: {requests: 5, per: 1000h}, until: '2199-01-01T00:00:00Z'}
    - {key: [ended], rate: {requests: 5, per: 1000h}, until: '2020-01-01T00:00:00Z'}
    - {key: ['#2bd806c97f0e00af'], deny: true}  # alice
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: rows, namespace: shop}
spec:
  domain: rows
  limits:
  - {name: main, cost: "int(request.headers['x-api-key'])", onInvalidCost: Deny, rate: {requests: 100, per: 1000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: reserved, namespace: shop}
spec:
  domain: reserved
  limits:
  - name: main
    key: ["request.headers['x-api-key']"]
    algorithm: FairShare
    inFlight: {requests: 2, timeout: 10m}
    wait: {upTo: 5s}
    overrides:
    - {key: [checkout], minimum: 1, reserved: true}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: abandoned, namespace: shop}
spec:
  domain: abandoned
  limits:
  - name: main
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 1, timeout: 10m, keepAbandoned: 5m}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: phones, namespace: shop}
spec:
  domain: phones
  limits:
  - name: main
    when: ["request.headers['x-api-key'].replace('-', '') == '5550100'"]
    rate: {requests: 1, per: 1000h}
