policies: [../per-object.yaml]
tests:
- name: all updates of a payment share one quota
  steps:
  - request: {method: POST, path: /v1/payments/1}
    expect: {outcome: admitted}
  - request: {method: POST, path: /v1/payments/1/capture, source: 192.0.2.2}
    repeat: 999
    expect: {outcome: admitted}
  - expect: {status: 429, limit: updates}
  - request: {method: POST, path: /v1/payments/2}
    expect: {outcome: admitted}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/payments/1}
    expect: {outcome: not_limited}
