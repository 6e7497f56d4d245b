# The first segment of a request's path selects the limits of a test.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: tokens, namespace: shop}
spec:
  domain: shop
  usage: {format: Auto}
  limits:
  - name: auto
    when: ["request.path.startsWith('/auto/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 1000000000, per: Year}
  - name: cold
    when: ["request.path.startsWith('/cold/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 1000000000, per: Year}
  - name: openai
    when: ["request.path.startsWith('/openai/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 10000, per: Year}
    sharing: Exact
    onDeny: {status: 402, format: OpenAI, message: The budget is used up.}
  - name: anthropic
    when: ["request.path.startsWith('/anthropic/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 10000, per: Year}
    sharing: Exact
    onDeny: {format: Anthropic, message: The budget is used up.}
  - name: hidden
    when: ["request.path.startsWith('/hidden/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 10000, per: Year}
    sharing: Exact
    onDeny: {format: OpenAI, quotaHeaders: Hide}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: first, namespace: shop}
spec:
  domain: shop
  usage: {format: OpenAI}
  limits:
  - name: tokens
    when: ["request.path.startsWith('/two/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 1000000000, per: Year}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: second, namespace: shop}
spec:
  domain: shop
  usage: {format: Anthropic}
  limits:
  - name: tokens
    when: ["request.path.startsWith('/two/')"]
    key: ["request.headers['authorization']"]
    cost: usage.total
    algorithm: FixedWindow
    rate: {requests: 1000000000, per: Year}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bodies, namespace: shop}
spec:
  domain: shop
  limits:
  - name: per-model
    when: ["request.path.startsWith('/model/')"]
    key: ["request.headers['authorization']", "request.json['model']"]
    algorithm: FixedWindow
    rate: {requests: 2, per: Year}
    sharing: Exact
    onDeny: {format: OpenAI}
  - name: requests
    when: ["request.path.startsWith('/model/')"]
    key: ["request.headers['authorization']"]
    algorithm: FixedWindow
    rate: {requests: 1000, per: Year}
  - name: slots
    when: ["request.path.startsWith('/model/')"]
    key: ["request.headers['authorization']"]
    inFlight: {requests: 100, timeout: 10m}
  - name: queue
    when: ["request.path.startsWith('/model/queue/')"]
    key: ["request.headers['authorization']"]
    inFlight: {requests: 1, timeout: 10m}
    wait: {upTo: 30s}
  - name: searches
    when: ["request.path.startsWith('/tools/')", "request.json['params.name'] == 'search'"]
    key: ["request.headers['authorization']"]
    cost: int(request.json['params']['arguments']['pages'])
    algorithm: FixedWindow
    rate: {requests: 10, per: Year}
    sharing: Exact
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: logins, namespace: shop}
spec:
  domain: shop
  limits:
  - name: names
    when: ["request.path.startsWith('/login/')"]
    key: ["request.headers['authorization']", "request.json['username']"]
    algorithm: FixedWindow
    rate: {requests: 2, per: Year}
    sharing: Exact
    overrides:
    - {key: ["*", mallory], deny: true}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: queries, namespace: shop}
spec:
  domain: shop
  limits: # laws.py has the same prices
  - name: names
    when: ["request.path.startsWith('/queries/')"]
    key: ["request.headers['authorization']", "request.query['username']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
    overrides:
    - {key: ["*", mallory], deny: true}
  - name: searches
    when: ["request.path.startsWith('/queries/')", "'q' in request.query"]
    key: ["request.headers['authorization']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: exports
    when: ["request.path.startsWith('/queries/')", "request.query['format'] == 'pdf'"]
    key: ["request.headers['authorization']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: expansions
    when: ["request.path.startsWith('/queries/')"]
    key: ["request.headers['authorization']"]
    cost: "'expand' in request.query ? 5 : 1"
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: items
    when: ["request.path.startsWith('/queries/')"]
    key: ["request.headers['authorization']"]
    cost: "'n' in request.query ? int(request.query['n']) : 1"
    onInvalidCost: Deny
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: forms, namespace: shop}
spec:
  domain: shop
  limits: # laws.py has the same prices
  - name: names
    when: ["request.path.startsWith('/forms/')"]
    key: ["request.headers['authorization']", "request.json['username']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
    overrides:
    - {key: ["*", mallory], deny: true}
  - name: searches
    when: ["request.path.startsWith('/forms/')", "'q' in request.json"]
    key: ["request.headers['authorization']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: exports
    when: ["request.path.startsWith('/forms/')", "request.json['format'] == 'pdf'"]
    key: ["request.headers['authorization']"]
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: expansions
    when: ["request.path.startsWith('/forms/')"]
    key: ["request.headers['authorization']"]
    cost: "'expand' in request.json ? 5 : 1"
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
  - name: items
    when: ["request.path.startsWith('/forms/')"]
    key: ["request.headers['authorization']"]
    cost: "'n' in request.json ? int(request.json['n']) : 1"
    onInvalidCost: Deny
    algorithm: FixedWindow
    rate: {requests: 400, per: Year}
    sharing: Exact
