# A quota for each day of the UTC calendar, and a small limit that prevents bursts.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: geocoding
  namespace: shop
spec:
  domain: geocoding
  limits:
  - name: per-day
    when: ["'x-api-key' in request.headers"]
    key: ["request.headers['x-api-key']"] # which your proxy requires and has verified
    algorithm: FixedWindow
    rate: {requests: 2500, per: Day}
  - name: per-second
    when: ["'x-api-key' in request.headers"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 1s}
