apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: wait}
spec:
  limits:
  - name: shared
    algorithm: FairShare
    key: [request.path]
    inFlight: {requests: 8, timeout: 10m, perEndpointOf: {service: search}}
    wait: {upTo: 1m, requests: 10000}
    overrides:
    - {key: ["gold-*"], priority: High}
    - {key: [reindex], priority: Low, minimum: 2, weight: 3, reserved: true}
  - {name: slots, inFlight: {requests: 8, timeout: 10m}, wait: {upTo: 1ms, requests: 1}}
  - {name: tokens, rate: {requests: 10, per: 1s}, charge: WhenAdmitted, wait: {upTo: 5s}}
  - name: vendor
    algorithm: FairShare
    key: [request.path]
    rate: {requests: 10, per: 1s}
    wait: {upTo: 5s}
    onUnreachable: Deny
    overrides: [{key: [reindex], priority: Low, minimum: 2, weight: 3}]
