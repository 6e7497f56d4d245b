# 100 requests a second for each account in live mode, and 25 in test mode.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: live-and-test
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: per-account
    when: ["jwt['account'] != '' || jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['mode']", "jwt['account']"]
    rate: {requests: 100, per: 1s}
    overrides:
    - {key: [test, "*"], rate: {requests: 25, per: 1s}}
