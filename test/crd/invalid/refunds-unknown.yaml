# want: Unsupported value: "Never"
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, rate: {requests: 1, per: 1s}, refunds: Never}
