# Each client may send 10 requests a second. Its API key identifies it; clients without a
# key share one counter. Your proxy must verify that header first, or clients can invent keys.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: storefront
  namespace: shop
spec:
  domain: storefront
  limits:
  - name: per-client
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 1s}
    burst: 10
