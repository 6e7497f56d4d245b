# A paid quota: a customer gets exactly the calls that it bought. `onUnreachable: Deny`
# keeps that promise while the enforcer with the customer's count cannot be reached. The proxy must fail
# closed too: `kubectl sluice config` prints such a file, and a Gateway needs `onFailure: Deny` in its pool.
# Give the pool storage, or a crash of all enforcers loses the last minutes of usage.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: credits
  namespace: shop
spec:
  domain: credits
  limits:
  - name: per-customer
    when: ["'x-customer' in request.headers"]
    key: ["request.headers['x-customer']"] # your authentication must set this header
    algorithm: FixedWindow
    rate: {requests: 10000, per: Month}
    sharing: Exact
    onUnreachable: Deny
