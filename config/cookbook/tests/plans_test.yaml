policies: [../plans.yaml]
tests:
- name: the plan sets the burst and the rate
  steps:
  - request: {claims: {app: a, store: 1, plan: basic}}
    repeat: 40
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-app-and-store}
  - request: {claims: {app: a, store: 2, plan: plus}}
    repeat: 400
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-app-and-store}
  - after: 1s
    repeat: 20
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-app-and-store}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {app: a, store: 1}}
    expect: {outcome: admitted, remaining: {per-app-and-store: 39}}
  # So does a user whose token lacks the key.
  - request: {claims: {sub: alice}}
    expect: {outcome: admitted, emptyKey: true}
