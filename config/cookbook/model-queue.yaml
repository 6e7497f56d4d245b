# The model servers process 32 requests at a time. Further ones wait, and the team with the fewest running goes first.
# A slot is a request, not an answer: a request with n, or with a list of prompts, takes one slot for all its answers.
# Requests wait only if the Gateway allows it: set maxWait in the pool's gateways.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: model-queue
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}
  limits:
  - name: servers
    when: ["!(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE'])"] # an idle WebSocket would keep its slot
    algorithm: FairShare
    key: ["jwt['org']"]
    inFlight: {requests: 32, timeout: 10m}
    wait: {upTo: 30s}
    onDeny: {format: OpenAI, message: All model servers are busy. Try again shortly.}
