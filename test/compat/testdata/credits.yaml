# Limits with credits, prices, refunds and methods.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: credits, namespace: shop}
spec:
  domain: credits
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: main
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 3, per: Year}
    credits: {bought: "int(row['bought'])", pack: "row['pack']"}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: minute, namespace: shop}
spec:
  domain: minute
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: main
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 100, per: 1m, from: {requests: "int(row['minute'])"}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: prices, namespace: shop}
spec:
  domain: prices
  usage:
    format: Auto
    prices:
    - {model: 'small*', input: "0.25", cachedInput: "0.025", output: "2"}
    - {model: '*', input: "5", output: "25"}
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], cost: usage.price, algorithm: FixedWindow, rate: {requests: 1000000, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: refunds, namespace: shop}
spec:
  domain: refunds
  limits:
  - {name: main, refunds: Allow, algorithm: FixedWindow, rate: {requests: 3, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: methods, namespace: shop}
spec:
  domain: methods
  limits:
  - name: main
    when: ["request.method == 'GET'"]
    key: ["request.headers['authorization']"]
    rate: {requests: 1, per: 1000h}
