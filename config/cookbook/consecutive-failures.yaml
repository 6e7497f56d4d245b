# 1,152 failures in a row for each name, of which one is forgiven each day. The application sends a cost
# of 1 for a failure, and of -1152 for a success.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: consecutive-failures
  namespace: shop
spec:
  domain: validations
  limits:
  - name: failures
    key: ["descriptor['name']"]
    rate: {requests: 1, per: 24h}
    burst: 1152
    refunds: Allow
    sharing: Exact
