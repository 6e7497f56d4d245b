# want: Unsupported value: "Cluster"
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, scope: Cluster, rate: {requests: 1, per: 1h}}
