# Separate limits for the input and the output of a language model. Reading the cache is free.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: model-tokens
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}
  usage: {format: Auto}
  limits:
  - name: input
    when: ["jwt['org'] != '' || !(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE']) || 'upgrade' in request.headers"] # calls without a team share one rate
    key: ["jwt['org']"]
    cost: usage.input + usage.cacheWrite
    rate: {requests: 30000, per: 1m}
    onDeny: {format: Anthropic}
  - name: output
    when: ["jwt['org'] != '' || !(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE']) || 'upgrade' in request.headers"]
    key: ["jwt['org']"]
    cost: usage.output
    rate: {requests: 8000, per: 1m}
    onDeny: {format: Anthropic}
