# The limits for the checks of requests that wait. Each proxy sends its own x-api-key.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: waits, namespace: shop}
spec:
  domain: shop
  limits:
  - name: delayed
    when: ["request.path.startsWith('/delayed')"]
    key: ["request.headers['x-api-key']", request.path]
    rate: {requests: 2, per: 1s}
    burst: 1
    sharing: Exact
    wait: {upTo: 5s}
  - name: uploads
    when: ["request.path == '/upload'"]
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 2, timeout: 1m}
    wait: {upTo: 5s}
  - name: slow
    when: ["request.path == '/counted/slow'"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 1, per: 2s}
    burst: 1
    sharing: Exact
    wait: {upTo: 5s}
