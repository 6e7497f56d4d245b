# want: write a key that reads the row
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: a
    algorithm: FixedWindow
    rate: {requests: 5, per: Month}
    credits: {bought: "int(row['bought'])"}
