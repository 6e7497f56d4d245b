# 1,000 updates an hour for each payment, whoever sends them.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: per-object
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: updates
    when: ["request.method == 'POST'", "request.path.matches('(?i)^/v1/payments/[^/]')"]
    key: ["request.path.split('/')[3]"]
    rate: {requests: 1000, per: 1h}
    # Your server may take 01, 1;x or 2/..;/1 for the payment 1, but each would be another key.
    # So only one spelling of an ID is allowed. Adapt the pattern to your IDs and actions.
    overrides:
    - when: ["!request.rawPath.matches('^/v1/payments/[1-9][0-9]*(/[a-z_]+)*/?$')"]
      deny: true
