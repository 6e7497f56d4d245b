# A trial run. The limit counts and reports its decisions, but never denies a request.
# Look at the column WOULD-DENY/S of `kubectl get rlp`. Remove `mode` to enforce the limit.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: checkout
  namespace: shop
spec:
  domain: checkout
  limits:
  - name: per-session
    when: ["'x-session-id' in request.headers"]
    key: ["request.headers['x-session-id']"] # your authentication must set this header
    rate: {requests: 5, per: 1m}
    sharing: Exact # so that mode Shadow counts this small limit precisely too
    mode: Shadow
