policies: [../partners.yaml]
tests:
- name: only the partner's network is unlimited
  steps:
  - request: {path: /status}
    repeat: 10
    expect: {status: 200}
  - expect: {status: 429, limit: status}
  - request: {path: /status, source: 203.0.113.7}
    repeat: 11
    expect: {status: 200}
- name: the login page is free, and a preflight counts only for its own address
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /status}
    expect: {outcome: admitted, remaining: {status: 9}}
  - request: {method: OPTIONS, path: /status, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {status: 9}}
