# One monthly quota for each customer, over all clusters. Apply the same file in each of them.
# Their pools need the same database in spec.storage.postgres. Otherwise each pool counts alone.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: plans
  namespace: shop
spec:
  domain: plans
  limits:
  - name: per-month
    when: ["'x-customer' in request.headers"]
    key: ["request.headers['x-customer']"]  # your authentication must set this header
    keyVisibility: Plain                    # no secret, so the usage view may show it
    algorithm: FixedWindow
    rate: {requests: 1000000, per: Month}
    scope: Global
  - name: per-second                        # too short to share: each pool counts its own
    when: ["'x-customer' in request.headers"]
    key: ["request.headers['x-customer']"]
    rate: {requests: 100, per: 1s}
