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
- name: another spelling of an ID gets no new quota
  steps:
  - request: {method: POST, path: '/v1/payments/01'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/1;x'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/1%0A'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/2/..;/1'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/2/..%5C1'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/1;/../2'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/;/payments/1'}
    expect: {status: 429, limit: updates}
  - request: {method: POST, path: '/v1/payments/1/partial_refund?note=a;b'}
    expect: {outcome: admitted}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/payments/1}
    expect: {outcome: not_limited}
