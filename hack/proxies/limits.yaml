# The limits that `make proxies` checks, for proxies that describe the request. For Envoy's
# rate limit filter, the program replaces request.* and source.address by descriptor['…'].
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: facts, namespace: shop}
spec:
  domain: shop
  limits:
  - name: by-header
    when: ["request.headers['x-api-key'] != ''"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 3, per: 1h}
  - name: by-cookie
    when: ["request.cookies['session'] != ''"]
    key: ["request.cookies['session']"]
    rate: {requests: 3, per: 1h}
  - name: by-query
    when: ["request.query['user'] != ''"]
    key: ["request.query['user']"]
    rate: {requests: 3, per: 1h}
  - name: by-path
    when: ["request.path.startsWith('/path/')"]
    key: ["request.path"]
    rate: {requests: 3, per: 1h}
  - name: by-method
    when: ["request.path.startsWith('/method/')", "request.method == 'POST'"]
    key: ["request.path"]
    rate: {requests: 3, per: 1h}
  - name: by-host
    when: ["request.host.endsWith('.shop.example')"]
    key: ["request.host"]
    rate: {requests: 3, per: 1h}
  - name: by-address
    when: ["request.path.startsWith('/address/')"]
    key: ["source.address", "request.path"]
    rate: {requests: 3, per: 1h}
  - name: rare
    when: ["request.path == '/rare'"]
    rate: {requests: 1, per: 50s}
    wait: {upTo: 60s}
  - name: paid
    when: ["request.path.startsWith('/paid/')"]
    key: ["request.path"]
    rate: {requests: 1, per: 1h}
    onDeny: {status: 402, message: "Pay $5 for <more>, s'il vous plaît.", format: OpenAI}
  - name: overloaded
    when: ["request.path.startsWith('/overloaded/')"]
    key: ["request.path"]
    rate: {requests: 1, per: 1h}
    onDeny: {status: 503}
