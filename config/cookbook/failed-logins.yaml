# Five failed logins in ten minutes ban an address from logging in for eleven minutes. Parallel attempts count too.
# It counts only the status 401. Most forms answer a wrong password with 200 or 302, and need failed-form-logins.yaml.
# For Basic authentication, use failed-basic-logins.yaml. Check your application as docs/failed-logins.md describes.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: failed-logins
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api, sectionName: login}
  limits:
  - name: failures
    key: ["source.address.network(64)"]
    cost: "response.status == 401 ? 1 : 0"
    algorithm: SlidingWindow
    strict: true
    rate: {requests: 5, per: 10m}
    sharing: Exact
    ban: 11m # longer than the window, which returns tokens up to 12.5 s late; an attempt before that would begin a second ban
