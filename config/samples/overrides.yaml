# Exceptions for some clients. The first override whose key matches the client applies.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: partners
  namespace: shop
spec:
  domain: partners
  limits:
  - name: per-partner
    when: ["'x-partner' in request.headers"]
    key: ["request.headers['x-partner']"] # your authentication must set this header
    rate: {requests: 100, per: 1s}
    burst: 200
    overrides:
    - {key: [acme], rate: {requests: 1000, per: 1s}}
    - {key: ["internal-*"], unlimited: true}
    - {key: [banned], deny: true}
  - name: per-address
    key: [source.address]
    rate: {requests: 50, per: 1s}
    overrides:
    - {key: [10.0.0.0/8], unlimited: true}
