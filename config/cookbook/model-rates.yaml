# Requests a minute for each team and model. The key is a family of models, not the name that the client sends.
# Otherwise each dated or invented name would get a fresh counter. All other models share the lowest rate.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: model-rates
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}
  limits:
  - name: by-body
    when: # all calls but the listed ones. List each route that takes a raw file, because a limit refuses a body that it cannot read.
    - "!(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE'])"
    - "!request.path.matches('/(files|uploads(/[^/]+/(parts|complete))?|api/blobs/[^/]+|cancel|count_tokens|input_tokens|(de)?tokenize|apply-template)$')"
    - "!request.path.matches('/models/[^/]+:((stream)?[gG]enerateContent|countTokens)$')"
    key:
    - jwt['org']
    - >-
      request.json['model'].matches('^gpt-5-mini[-0-9]*$') ? 'mini' :
      request.json['model'].matches('^claude-sonnet[-0-9]*$') ? 'sonnet' : 'other'
    rate: {requests: 20, per: 1m}
    sharing: Exact
    overrides:
    - {key: ["*", mini], rate: {requests: 600, per: 1m}}
    - {key: ["*", sonnet], rate: {requests: 100, per: 1m}}
    onDeny: {format: OpenAI}
  - name: by-path # Gemini's generateContent names the model in the path
    when:
    - jwt['org'] != '' || !(request.method in ['GET', 'HEAD', 'OPTIONS', 'DELETE'])
    - request.path.matches('(?i):(stream)?generateContent/?$')
    key: ["jwt['org']", "request.path.matches('/models/gemini-[.0-9]+-flash:[A-Za-z]+$') ? 'flash' : 'other'"]
    rate: {requests: 20, per: 1m}
    sharing: Exact
    overrides:
    - {key: ["*", flash], rate: {requests: 600, per: 1m}}
