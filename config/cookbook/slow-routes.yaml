# A server with 20 workers that go on working after a client has left, as those of gunicorn and FastAPI do.
# Requests wait their turn. Those without a key count as one client.
# An abandoned request keeps its slot only on the slow routes, so a search box can cancel requests freely.
# List all of them: on other routes, a client that abandons requests can occupy more workers than it has slots.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: slow-routes
  namespace: shop
spec:
  domain: slow-routes
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 20, timeout: 10m}
    wait: {upTo: 3s} # many clients give up after 5 s
  - name: per-client
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 8, timeout: 10m}
    wait: {upTo: 3s}
  - name: slow-routes
    when: ["request.path.matches('(?i)^/(reports|export)([/.;]|$)')"] # your slow routes
    key: ["request.headers['x-api-key']"]
    inFlight: {requests: 8, timeout: 10m, keepAbandoned: 30s} # the longest time that a request takes
    wait: {upTo: 3s}
