# Each client may send 10 requests a second. Its API key identifies it. Requests without a key,
# such as CORS preflights, do not count. Your proxy must first verify that header, and require it
# for your API. Otherwise clients can invent a key, or leave it out.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: storefront
  namespace: shop
spec:
  domain: storefront
  limits:
  - name: per-client
    when: ["'x-api-key' in request.headers"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 1s}
    burst: 10
