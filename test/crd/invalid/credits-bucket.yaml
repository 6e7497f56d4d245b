# want: credits pay when a quota is used up: use algorithm FixedWindow with a period of more than a minute, or remove credits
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
