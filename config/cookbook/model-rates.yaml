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
    when: # only calls that name a model, because a limit refuses a body that it cannot read, such as a file
    - request.method == 'POST'
    - >-
      request.path.matches('(?i)/(completions?|responses|interactions|messages|embed(dings?)?|(audio|images)/[a-z]+|api/chat)/?$') ||
      request.path.matches('(?i)(/(generate(_stream)?|infill|invocations|encode|rerank)/?|^/)$')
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
    - jwt['org'] != '' || request.method == 'POST'
    - request.path.matches('(?i):(stream)?generateContent/?$')
    key: ["jwt['org']", "request.path.matches('/models/gemini-[.0-9]+-flash:[A-Za-z]+$') ? 'flash' : 'other'"]
    rate: {requests: 20, per: 1m}
    sharing: Exact
    overrides:
    - {key: ["*", flash], rate: {requests: 600, per: 1m}}
