# want: each pool could spend the same credits: remove scope Global or credits
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: a
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 5, per: Month}
    scope: Global
    credits: {bought: "int(row['bought'])"}
