policies: [../anonymous.yaml]
tests:
- name: only anonymous requests to the route count
  steps:
  - request: {source: 192.0.2.1}
    repeat: 60
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-address, retryAfter: 1h}
  - request: {claims: {sub: alice}}
    repeat: 61
    expect: {outcome: not_limited}
  - request: {target: httproute/blog}
    expect: {outcome: not_limited}
- name: a visit to the login page and a preflight count only for their own address
  steps:
  - request: {path: /login}
    expect: {outcome: admitted, remaining: {per-address: 59}}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: admitted, remaining: {per-address: 58}}
  - request: {method: OPTIONS, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {per-address: 59}}
