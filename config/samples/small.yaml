# Each address may ask for five password resets a minute. A limit this small needs no `sharing`:
# of 20 requests at once, exactly 5 pass, whichever enforcers they reach.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: password-reset
  namespace: shop
spec:
  domain: password-reset
  limits:
  - name: per-address
    when: ["request.method == 'POST'"]
    key: [source.address.network(64)]
    rate: {requests: 5, per: 1m}
