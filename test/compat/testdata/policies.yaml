# Each kind of limit has a domain with its name. Periods are long, so that no token returns during the test.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bucket, namespace: shop}
spec:
  domain: bucket
  limits:
  - name: main
    key: ["request.headers['x-api-key']"]
    keyVisibility: Plain
    rate: {requests: 1, per: 100h}
    burst: 3
    refunds: Allow
    overrides:
    - {key: [gold], rate: {requests: 50, per: 1000h}}
    - {key: ["internal-*"], unlimited: true}
    - {key: [blocked], deny: true}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 1000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: short, namespace: shop}
spec:
  domain: short
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 1, per: 1m}}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 1, per: 1m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: short-exact, namespace: shop}
spec:
  domain: short-exact
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 1, per: 1m}, sharing: Exact, onUnreachable: Deny}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 1, per: 1m}, sharing: Exact, onUnreachable: Deny}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: local, namespace: shop}
spec:
  domain: local
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 3, per: 1000h}, sharing: Local}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 1000h}, sharing: Local}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exact, namespace: shop}
spec:
  domain: exact
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 3, per: 1000h}, sharing: Exact, onUnreachable: Deny, refunds: Deny}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 1000h}, sharing: Exact, onUnreachable: Deny, refunds: Deny}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: fixed, namespace: shop}
spec:
  domain: fixed
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: FixedWindow, rate: {requests: 3, per: 8000h}, firstBurst: Share}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: FixedWindow, rate: {requests: 3, per: 8000h}, firstBurst: Share}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: calendar, namespace: shop}
spec:
  domain: calendar
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: FixedWindow, rate: {requests: 3, per: Year, timeZone: Europe/Berlin}, scope: Global}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: FixedWindow, rate: {requests: 3, per: Year, timeZone: Europe/Berlin}, scope: Global}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: sliding, namespace: shop}
spec:
  domain: sliding
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: SlidingWindow, rate: {requests: 3, per: 8000h}}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: SlidingWindow, rate: {requests: 3, per: 8000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: strict, namespace: shop}
spec:
  domain: strict
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: SlidingWindow, strict: true, rate: {requests: 3, per: 8000h}}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: SlidingWindow, strict: true, rate: {requests: 3, per: 8000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shadow, namespace: shop}
spec:
  domain: shadow
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 3, per: 1000h}, mode: Shadow}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 1000h}, mode: Shadow}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ban, namespace: shop}
spec:
  domain: ban
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 3, per: 300h}, ban: 200h}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 300h}, ban: 200h}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: budget, namespace: shop}
spec:
  domain: budget
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], rate: {requests: 3, per: 1000h}, charge: Always}
  - {name: descriptors, key: ["descriptor['user']"], rate: {requests: 3, per: 1000h}, charge: Always}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: large, namespace: shop}
spec:
  domain: large
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: FixedWindow, rate: {requests: 5000000000, per: Year}}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: FixedWindow, rate: {requests: 5000000000, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: slots, namespace: shop}
spec:
  domain: slots
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], inFlight: {requests: 1, timeout: 10m}}
  - {name: descriptors, key: ["descriptor['user']"], inFlight: {requests: 1, timeout: 10m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: fair, namespace: shop}
spec:
  domain: fair
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], algorithm: FairShare, rate: {requests: 1000, per: 1s}}
  - {name: descriptors, key: ["descriptor['user']"], algorithm: FairShare, rate: {requests: 1000, per: 1s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: expressions, namespace: shop}
spec:
  domain: expressions
  limits:
  - name: writes
    when: ["request.method == 'POST'", "request.path.startsWith('/api/')"]
    key: ["source.address.network(64)", request.host, "request.query['page']", "request.cookies['session']"]
    cost: "int(request.headers['x-cost'])"
    rate: {requests: 100, per: 8000h}
  - {name: accounts, when: ["request.path == '/account'"], key: ["jwt['kubernetes.io.namespace']"], rate: {requests: 100, per: 8000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: openai, namespace: shop}
spec:
  domain: openai
  usage: {format: OpenAI}
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], cost: usage.total, algorithm: FixedWindow, rate: {requests: 100000, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: anthropic, namespace: shop}
spec:
  domain: anthropic
  usage: {format: Anthropic}
  limits:
  - {name: main, key: ["request.headers['x-api-key']"], cost: usage.total, algorithm: FixedWindow, rate: {requests: 100000, per: Year}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: logins, namespace: shop}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: login}
  limits:
  - {name: failures, key: [source.address], cost: "response.status == 401 ? 1 : 0", rate: {requests: 1, per: 1000h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: edge, namespace: shop}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: public}
  limits:
  - {name: main, key: [route.name], rate: {requests: 3, per: 1000h}}
