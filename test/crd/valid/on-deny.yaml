apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: on-deny}
spec:
  limits:
  - {name: budget, rate: {requests: 10, per: 24h}, onDeny: {status: 402, message: The budget is used up., format: OpenAI, quotaHeaders: Hide}}
  - {name: slots, inFlight: {requests: 8, timeout: 10m}, onDeny: {status: 599}}
