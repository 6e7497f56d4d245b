# 250 requests a day for each project. The quota resets at midnight in California.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: midnight
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: daily
    when: ["jwt['project'] != '' || jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['project']"]
    algorithm: FixedWindow
    rate: {requests: 250, per: Day, timeZone: America/Los_Angeles}
    sharing: Exact
