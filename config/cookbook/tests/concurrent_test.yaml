policies: [../concurrent.yaml]
tests:
- name: only requests in flight count
  steps:
  - request: {claims: {sub: alice}}
    repeat: 101
    expect: {outcome: admitted}
  - response: {after: 5m}
    repeat: 100
    expect: {outcome: admitted}
  - expect: {status: 429, limit: concurrent}
  # The Gateway renews the slots of running requests, so they outlast the timeout.
  - after: 4m
    expect: {status: 429, limit: concurrent}
  - after: 1m
    expect: {outcome: admitted, remaining: {concurrent: 99}}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {sub: alice}}
    expect: {outcome: admitted}
