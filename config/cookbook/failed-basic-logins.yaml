# Ten failed logins with Basic authentication in ten minutes ban an address from logging in for eleven minutes. It needs Envoy.
# Each request carries the password, so an address can have only ten at once, and a cancelled one counts as a failure.
# That suits git and APIs. For browsers, use failed-basic-pages.yaml.
# Check your application as docs/failed-logins.md describes.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: failed-basic-logins
  namespace: shop
spec:
  limits:
  - name: failures
    when: ["'authorization' in request.headers"] # clients first ask without a password, and that 401 is not a failure
    key: ["source.address.network(64)"]
    cost: "response.status in [401, 403] ? 1 : 0"
    algorithm: SlidingWindow
    strict: true
    rate: {requests: 10, per: 10m}
    sharing: Exact
    ban: 11m # longer than the window, so that a second ban does not follow at once
