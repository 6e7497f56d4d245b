# The limits of the pool whose files save.sh saves. Each has one client, with the name of the limit.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: window, when: ["request.headers['x-api-key'] == 'window'"], rate: {requests: 1000, per: Year}, algorithm: FixedWindow}
  - {name: exact-window, when: ["request.headers['x-api-key'] == 'exact-window'"], rate: {requests: 1000, per: Year}, algorithm: FixedWindow, sharing: Exact}
  - {name: bucket, when: ["request.headers['x-api-key'] == 'bucket'"], rate: {requests: 1000, per: 8760h}}
  - {name: exact-bucket, when: ["request.headers['x-api-key'] == 'exact-bucket'"], rate: {requests: 1000, per: 8760h}, sharing: Exact}
  - {name: sliding, when: ["request.headers['x-api-key'] == 'sliding'"], rate: {requests: 1000, per: 8760h}, algorithm: SlidingWindow}
  - {name: budget, when: ["request.headers['x-api-key'] == 'budget'"], rate: {requests: 1000, per: Year}, algorithm: FixedWindow, sharing: Exact, charge: Always}
  - {name: local, when: ["request.headers['x-api-key'] == 'local'"], rate: {requests: 1000, per: 8760h}, sharing: Local}
  - {name: slots, when: ["request.headers['x-api-key'] == 'slots'"], inFlight: {requests: 3, timeout: 1h}}
