policies: [../midnight.yaml]
tests:
- name: the quota resets at midnight in California
  start: 2027-03-01T04:00:00-08:00
  steps:
  - request: {claims: {project: a}}
    repeat: 250
    expect: {outcome: admitted}
  - expect: {status: 429, limit: daily, retryAfter: 20h}
  - after: 20h
    repeat: 250
    expect: {outcome: admitted}
  - expect: {status: 429, limit: daily, retryAfter: 24h}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {project: a}}
    expect: {outcome: admitted, remaining: {daily: 249}}
  # So does a user whose token lacks the key.
  - request: {claims: {sub: alice}}
    expect: {outcome: admitted, emptyKey: true}
