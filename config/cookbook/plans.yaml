# A bucket of 40 that refills by 2 a second, for each app and store. The plan "plus" gets ten times as much.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: plans
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: per-app-and-store
    when: ["jwt['app'] != '' || jwt['sub'] != ''"] # anonymous.yaml limits the other requests
    key: ["jwt['app']", "jwt['store']"]
    rate: {requests: 2, per: 1s}
    burst: 40
    overrides:
    - {when: ["jwt['plan'] == 'plus'"], rate: {requests: 20, per: 1s}, burst: 400}
