policies: [../query-points.yaml]
tests:
- name: four queries of 250 points empty the bucket
  steps:
  - request: {domain: queries, descriptors: [{app: a}], cost: 250}
    repeat: 4
    expect: {outcome: admitted}
  - expect: {status: 429, limit: points, retryAfter: 5s}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
