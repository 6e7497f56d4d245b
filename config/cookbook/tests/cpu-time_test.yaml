policies: [../cpu-time.yaml]
tests:
- name: 30 requests of three seconds use up the quota
  steps:
  - request: {claims: {sub: alice}}
    response: {headers: {X-Cpu-Ms: 3000}}
    repeat: 30
    expect: {outcome: admitted, remaining: {cpu: 0}}
  - expect: {status: 429, limit: cpu}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {sub: alice}}
    expect: {outcome: admitted}
