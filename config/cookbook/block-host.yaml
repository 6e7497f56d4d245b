# 20 failed logins in an hour block an address from the whole host for a day.
# The limit has no `when`, so that its ban denies every path.
# It counts only the status 401, which most forms never send: see docs/failed-logins.md.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: block-host
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: public}
  limits:
  - name: logins
    key: ["source.address.network(64)", request.host]
    cost: >-
      request.path.matches('(?i)^/login([/.;]|$)')
      && response.status == 401 ? 1 : 0
    algorithm: SlidingWindow
    rate: {requests: 20, per: 1h}
    sharing: Exact
    ban: 24h
