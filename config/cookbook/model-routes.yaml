# Lets clients call only routes that Sluice can price. That also denies the calls that reconfigure a model server.
# List the routes that you offer. If your paths have a prefix, put it after each ^.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: model-routes
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}
  limits:
  - name: other-routes
    when: # each line lists what is allowed
    - request.method != 'OPTIONS'
    - "!(request.method in ['GET', 'HEAD'] && request.path.matches('^/(health|v1/models(/.+)?)$'))"
    - "!(request.method in ['GET', 'HEAD', 'DELETE'] && request.path.matches('^/v1/responses/[^/]+(/input_items)?$'))"
    - "!request.path.matches('^/v1/(chat/completions|completions|responses|messages|messages/count_tokens|embeddings|rerank)$')"
    - "!request.path.matches('^/(generate|generate_stream|completions?|infill|invocations|embeddings?|encode|tokenize|detokenize|apply-template)?$')"
    key: ["jwt['org']"]
    rate: {requests: 1, per: 1s}
    overrides: [{key: ["*"], deny: true}]
    onDeny: {status: 403, format: OpenAI, message: This route is not available.}
