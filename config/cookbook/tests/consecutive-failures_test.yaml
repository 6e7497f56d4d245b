policies: [../consecutive-failures.yaml]
tests:
- name: a success resets the count
  steps:
  - request: {domain: validations, descriptors: [{name: a}]}
    repeat: 1152
    expect: {outcome: admitted}
  - expect: {status: 429, limit: failures, retryAfter: 24h}
  - request: {domain: validations, descriptors: [{name: a}], cost: -1152}
    expect: {outcome: admitted}
  - request: {domain: validations, descriptors: [{name: a}]}
    repeat: 1152
    expect: {outcome: admitted}
  - expect: {status: 429, limit: failures}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
