# At most 5 attempts in any 15 minutes. Without `strict`, a client that times its attempts
# can reach 9. FixedWindow admits at most 5 in each quarter of the clock, but up to 10
# around its end.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: login
  namespace: shop
spec:
  domain: login
  limits:
  - name: attempts
    when:
    - request.method == 'POST'
    - request.path.matches('(?i)^/login([/.;]|$)')
    key: [source.address.network(64)]
    algorithm: SlidingWindow
    strict: true
    rate: {requests: 5, per: 15m}
    sharing: Exact
