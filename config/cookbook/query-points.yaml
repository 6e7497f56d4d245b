# 1,000 points that refill by 50 a second. The application reserves the highest cost of a query
# with /v1/reserve, and settles its real cost.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: query-points
  namespace: shop
spec:
  domain: queries
  limits:
  - name: points
    key: ["descriptor['app']"]
    rate: {requests: 50, per: 1s}
    burst: 1000
