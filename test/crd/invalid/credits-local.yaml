# want: credits need one count for the whole pool: remove sharing Local and firstBurst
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
    sharing: Local
    credits: {bought: "int(row['bought'])"}
