# Slows down password guessing at a website with Basic authentication. It needs Envoy.
# A running or cancelled request counts as a failure, so the numbers leave room for a page's assets and a search box.
# Check your application as docs/failed-logins.md describes.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: failed-basic-pages
  namespace: shop
spec:
  limits:
  - name: failures
    when: ["'authorization' in request.headers"] # browsers first ask without a password, and that 401 is not a failure
    key: ["source.address.network(64)"]
    cost: "response.status in [401, 403] ? 1 : 0"
    rate: {requests: 30, per: 1m}
    burst: 200
    sharing: Exact
