apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: month, scope: Global, keyVisibility: Plain, key: [request.host], algorithm: FixedWindow, rate: {requests: 1000000000000000, per: Month}, sharing: Exact}
  - {name: just-over-a-minute, scope: Global, algorithm: SlidingWindow, rate: {requests: 7, per: 1m1ms}}
  - {name: large-burst, scope: Global, rate: {requests: 10, per: 1s}, burst: 601}
  - {name: largest, scope: Global, rate: {requests: 1000000000, per: 8784h}, burst: 1000000000}
  - {name: overrides, scope: Global, key: [request.host], rate: {requests: 1, per: 1h}, overrides: [{key: [a], rate: {requests: 6000, per: 1h}, burst: 101}, {key: [b], unlimited: true}]}
  - {name: defaults, scope: Pool, keyVisibility: Hash, rate: {requests: 1, per: 1s}, sharing: Local}
