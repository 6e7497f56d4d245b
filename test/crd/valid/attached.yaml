apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: attached}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: public}
  - {group: gateway.networking.k8s.io, kind: GRPCRoute, name: cart, sectionName: checkout}
  jwt: {issuer: "https://login.example.com"}
  usage: {format: Anthropic, streamOptions: Unchanged}
  limits:
  - {name: logins, algorithm: SlidingWindow, strict: true, ban: 10m, rate: {requests: 5, per: 10m}}
  - {name: spend, algorithm: FixedWindow, rate: {requests: 1000000000000000, per: Month, timeZone: Europe/Berlin, startDay: 31}}
