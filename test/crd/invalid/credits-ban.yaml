# want: a client that has used up its quota either spends credits or is banned: remove ban or credits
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
    ban: 1h
    credits: {bought: "int(row['bought'])"}
