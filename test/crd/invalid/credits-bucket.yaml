# want: use algorithm FixedWindow with a period of more than a minute
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: a
    key: ["row['org']"]
    rate: {requests: 5, per: 1h}
    credits: {bought: "int(row['bought'])"}
