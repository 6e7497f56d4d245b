# Teams share a model's 600,000 tokens a minute. When tokens run short, calls wait: support gets three times as many tokens
# as another team, and batch gets what is left, but at least a tenth.
# Send a realistic max_tokens with each call. Otherwise unusually long answers leave a debt, which delays all teams.
# Requests wait only if the Gateway allows it: set maxWait in the pool's gateways.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: model-shares
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}
  usage: {format: Auto}
  limits:
  - name: tokens
    when: ["!(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE'])"]
    algorithm: FairShare
    key: ["jwt['org']"]
    cost: usage.total # a call reserves its prompt plus max_tokens, and pays its real usage when it ends
    rate: {requests: 600000, per: 1m}
    burst: 40000 # about four of your largest calls, including max_tokens
    wait: {upTo: 30s}
    overrides:
    - {key: [support], weight: 3}
    - {key: [batch], priority: Low, minimum: 60000}
    onDeny: {format: OpenAI, message: The model is busy. Try again shortly.}
