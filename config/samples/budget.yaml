# A budget of tokens of a language model for each API key. The cost of a request is known
# only after the response, so the limit counts it in any case. docs/budgets.md says how
# your application sends the cost.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: models
  namespace: shop
spec:
  domain: models
  limits:
  - name: tokens
    key: ["descriptor['api_key']"]
    rate: {requests: 100000, per: 1h}
    charge: Always
