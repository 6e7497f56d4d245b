apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: paused, namespace: shop}
spec:
  domain: paused
  limits:
  - name: main
    key: ["request.headers['x-api-key']"]
    rate: {requests: 1, per: 1000h}
    overrides:
    - {key: [mallory], deny: true}
