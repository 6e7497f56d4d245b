# The login limit that users have copied from the guide of release 0.8.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: logins, namespace: shop}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: storefront}
  limits:
  - name: per-address
    when:
    - request.path.matches('(?i)^/login([/.;]|$)') || request.rawPath.matches(r'(?i)\\|%5c')
    - "!(request.method in ['GET', 'HEAD', 'OPTIONS']) || 'password' in request.query" # viewing the form is free
    key: ["source.address.network(64)"]
    algorithm: SlidingWindow
    strict: true
    rate: {requests: 5, per: 10m}
    sharing: Exact
    onUnreachable: Deny # a slow or lost enforcer allows no extra guesses, but users may have to retry
