policies: [../points.yaml]
tests:
- name: each endpoint allows 180 writes or 900 reads
  steps:
  - request: {target: httproute/api/issues, method: POST, claims: {sub: alice}}
    repeat: 180
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-endpoint}
  - request: {target: httproute/api/users, claims: {sub: alice}}
    repeat: 900
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-endpoint}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {target: httproute/api/issues, path: /login}
    expect: {outcome: not_limited}
  - request: {target: httproute/api/issues, method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {target: httproute/api/issues, method: OPTIONS, claims: {sub: alice}}
    expect: {outcome: admitted, remaining: {per-endpoint: 899}}
