# want: spec.table.key: Required value
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  table: {name: customers}
  limits: [{name: one, rate: {requests: 1, per: 1s}}]
