# want: a negative cost does not say whether the quota or the credits have paid: remove refunds, and settle a hold with 0 or raise credits.bought instead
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
    refunds: Allow
    credits: {bought: "int(row['bought'])"}
