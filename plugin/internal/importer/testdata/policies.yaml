# differs: Traefik: each replica counted alone, and Sluice counts for all: multiply the rates by the replicas to admit as much as before
# differs: Traefik: all routers of a middleware share its counts, and no request waits for a token
# to do: Middleware edge/app: replace it by forwardAuth to /v1/auth/edge.app, as in docs/switch/traefik.md
# left out: middleware misspelt: rateLimit: unknown field "avarage": write average, period, burst, sourceCriterion, redis
# to do: middleware slow: ipStrategy selects the client's address: set the trusted hops or proxies, as in docs/proxies.md
# to do: middleware slow: replace it by forwardAuth to /v1/auth/shop.slow, as in docs/switch/traefik.md
# left out: sources/nginx.conf > http > server shop.example: limit_conn: forward auth does not see the end of a request: keep it in the proxy
# differs: nginx: each replica counted alone, and Sluice counts for all: multiply the rates by the replicas to admit as much as before
# differs: nginx: a denied request gets 429; the default of nginx is 503
# to do: sources/nginx.conf > http > server shop.example: replace limit_req by auth_request to /v1/auth/shop.clients, as in docs/switch/nginx.md
# differs: sources/nginx.conf > http > server shop.example > location ~ ^/api/: nginx delayed the burst of zone keys, and Sluice admits it at once; to delay it, add &wait=500ms to the address of Sluice, raise its proxy_read_timeout by 500ms, set proxy_next_upstream_tries 6, and then set burst: 1 and wait: {upTo: 500ms}
# to do: sources/nginx.conf > http > server shop.example > location ~ ^/api/: replace limit_req by auth_request to /v1/auth/shop.keys, as in docs/switch/nginx.md
# differs: ingress-nginx: each replica counted alone, and Sluice counts for all: multiply the rates by the replicas to admit as much as before
# differs: ingress-nginx: a denied request gets 429; the default of nginx is 503
# to do: ingress-nginx: the controller's global-auth-url and limit-conn-zone-variable concern every Ingress: import its ConfigMap too
# to do: Ingress shop/app: set auth-url to /v1/auth/shop.app, as in docs/switch/nginx.md
# left out: Ingress shop/app: the import cannot translate nginx.ingress.kubernetes.io/limit-rate: keep it, or write its limit by hand
# differs: envoyproxy/ratelimit: a denied call charges no limit, and a call charges each counter once: set charge: Always for costs after the response
# left out: sources/ratelimit.yaml: detailed_metric and value_to_metric: no metric has the values of clients, but the console shows the busiest
# differs: sources/ratelimit.yaml: user_o'brien is unlimited, so it has no limit in the policy
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: app
  namespace: edge
spec:
  domain: edge.app
  limits:
  - burst: 50
    key:
    - request.headers['x-user']
    name: rate
    rate:
      per: 1m
      requests: 100
  poolRef:
    name: default
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: slow
  namespace: shop
spec:
  domain: shop.slow
  limits:
  - burst: 1
    key:
    - source.address.network(64)
    name: rate
    rate:
      per: 1500ms
      requests: 6
    sharing: Exact
  poolRef:
    name: default
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: clients
  namespace: shop
spec:
  domain: shop.clients
  limits:
  - burst: 21
    key:
    - source.address
    name: clients
    rate:
      per: 1s
      requests: 10
    sharing: Exact
  poolRef:
    name: default
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: keys
  namespace: shop
spec:
  domain: shop.keys
  limits:
  - burst: 6
    key:
    - request.headers['x-api-key']
    mode: Shadow
    name: keys
    rate:
      per: 1m
      requests: 600
    when:
    - request.headers['x-api-key'] != ''
  - burst: 1
    key:
    - source.address
    mode: Shadow
    name: free
    rate:
      per: 1s
      requests: 1
    sharing: Exact
    when:
    - '!(request.headers[''x-plan''].lowerAscii() == ''gold'')'
  poolRef:
    name: default
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: app
  namespace: shop
spec:
  domain: shop.app
  limits:
  - burst: 26
    key:
    - source.address
    name: rps
    overrides:
    - key:
      - 10.0.0.0/8
      unlimited: true
    - key:
      - 192.0.2.1
      unlimited: true
    rate:
      per: 1s
      requests: 5
    sharing: Exact
  poolRef:
    name: default
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: web
  namespace: shop
spec:
  domain: web
  limits:
  - algorithm: FixedWindow
    key:
    - descriptor['user']
    name: user
    rate:
      per: 168h
      requests: 100
    sharing: Exact
    when:
    - '!descriptor[''user''].startsWith(''bot-'')'
    - '!(descriptor[''user''] in [''o\''brien''])'
    - descriptor.keys() == ['user']
  - algorithm: FixedWindow
    key:
    - descriptor['user']
    name: user-bot
    overrides:
    - deny: true
      key:
      - '*'
    rate:
      per: 1s
      requests: 1
    sharing: Exact
    when:
    - descriptor['user'].startsWith('bot-')
    - descriptor.keys() == ['user']
  - algorithm: FixedWindow
    key:
    - descriptor['huge']
    name: huge
    rate:
      per: 24h
      requests: 4294967295
    sharing: Exact
    when:
    - descriptor.keys() == ['huge']
  - algorithm: FixedWindow
    mode: Shadow
    name: generic-key-1-generic-key-b
    rate:
      per: 1m
      requests: 5
    sharing: Exact
    when:
    - descriptor['generic_key'] == '1'
    - descriptor.values('generic_key')[1] == 'b'
    - descriptor.keys() == ['generic_key', 'generic_key']
  poolRef:
    name: default
