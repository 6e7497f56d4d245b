# A server with 20 workers that go on working after a client has left, as those of gunicorn and FastAPI do.
# Requests wait their turn. Those without a key count as one client.
# Warning: eight cancelled requests lock their client out for up to 30 s, and a search box cancels one with each keystroke.
# If your clients include browsers, use slow-routes.yaml.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: workers
  namespace: shop
spec:
  domain: workers
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 20, timeout: 10m}
    wait: {upTo: 3s} # many clients give up after 5 s
  - name: per-client
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 8, timeout: 10m, keepAbandoned: 30s} # the longest time that a request takes
    wait: {upTo: 3s}
