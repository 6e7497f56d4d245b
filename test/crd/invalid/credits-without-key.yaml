# want: credits belong to a client: write a key that reads the row, with at most 3 expressions if credits has a pack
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
