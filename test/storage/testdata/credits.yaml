# The limit whose spent credits save.sh saves. Its table is credits.csv.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - name: quota
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 10, per: Year}
    credits: {bought: "int(row['bought'])", pack: "row['pack']"}
