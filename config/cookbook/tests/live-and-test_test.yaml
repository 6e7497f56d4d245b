policies: [../live-and-test.yaml]
tests:
- name: each mode has its own rate
  steps:
  - request: {claims: {account: a, mode: live}}
    repeat: 100
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-account}
  - request: {claims: {account: a, mode: test}}
    repeat: 25
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-account}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {account: a, mode: live}}
    expect: {outcome: admitted, remaining: {per-account: 99}}
  # So does a user whose token lacks the key.
  - request: {claims: {sub: alice}}
    expect: {outcome: admitted, emptyKey: true}
