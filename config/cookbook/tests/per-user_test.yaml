policies: [../per-user.yaml]
tests:
- name: all tokens and addresses of a user share one quota
  steps:
  - request: {claims: {iss: "https://login.example.com", sub: alice, jti: 1}}
    repeat: 10
    expect: {outcome: admitted}
  - request: {claims: {iss: "https://login.example.com", sub: alice, jti: 2}, source: 192.0.2.2}
    repeat: 4990
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-user}
  - request: {claims: {iss: "https://login.example.com", sub: bob}}
    expect: {outcome: admitted, remaining: {per-user: 4999}}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {iss: "https://login.example.com", sub: alice}}
    expect: {outcome: admitted, remaining: {per-user: 4999}}
