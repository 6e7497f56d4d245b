policies: [../billed-calls.yaml]
tests:
- name: each account has 10,000 calls
  steps:
  - request: {claims: {account: a}}
    repeat: 10000
    expect: {outcome: admitted}
  - expect: {status: 429, limit: monthly}
  - request: {claims: {account: b}}
    expect: {outcome: admitted}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {account: a}}
    expect: {outcome: admitted, remaining: {monthly: 9999}}
  # So does a user whose token lacks the key.
  - request: {claims: {sub: alice}}
    expect: {outcome: admitted, emptyKey: true}
