policies: [../failed-basic-logins.yaml]
tests:
- name: the challenge and the right password are free
  steps:
  - request: {path: /shop.git/info/refs}
    response: {status: 401}
    expect: {outcome: not_limited}
  - request: {headers: {authorization: Basic right}}
    repeat: 20
    expect: {status: 200, remaining: {failures: 10}}
- name: ten wrong passwords ban an address for eleven minutes
  steps:
  - request: {headers: {authorization: Basic wrong}}
    response: {status: 401}
    repeat: 9
    expect: {status: 401}
  - response: {status: 403}
    expect: {status: 403}
  - expect: {status: 429, limit: failures, retryAfter: 11m}
  - after: 11m
    expect: {outcome: admitted}
