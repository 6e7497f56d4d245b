# A limit at which no request may wait, and that a sudden burst at all enforcers must not
# exceed. An enforcer grants a new client only its share of the burst, until the other
# enforcers have reported what the client used. A limit without sharing does not need this.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: sign-up
  namespace: shop
spec:
  domain: sign-up
  limits:
  - name: per-device
    when:
    - request.method == 'POST'
    - request.path.matches('(?i)^/sign-up([/.;]|$)')
    key: ["request.headers['x-device']"] # your authentication must set this header
    rate: {requests: 300, per: 1m}
    sharing: Gossip
    firstBurst: Share
