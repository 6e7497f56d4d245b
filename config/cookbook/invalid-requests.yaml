# An address with 10,000 answers 401, 403 or 429 in ten minutes is banned for an hour.
# These are the application's answers: requests that the Gateway itself denies never count.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: invalid-requests
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: public}
  limits:
  - name: invalid
    key: ["source.address.network(64)"]
    cost: "response.status in [401, 403, 429] ? 1 : 0"
    algorithm: SlidingWindow
    rate: {requests: 10000, per: 10m}
    ban: 1h
