policies: [../swarm.yaml]
tests:
- name: a new address gets no new quota, and customers still pass
  steps:
  - request: {source: 192.0.2.1}
    repeat: 49
    expect: {outcome: admitted}
  - request: {source: 198.51.100.1}
    expect: {outcome: admitted, remaining: {all-visitors: 0}}
  - request: {source: "2001:db8::1"}
    expect: {status: 429, limit: all-visitors}
  - request: {source: 192.0.2.1, headers: {x-customer: acme}}
    repeat: 51
    expect: {outcome: not_limited}
- name: a swarm also denies the login page, preflights, and requests with an empty header
  steps:
  - request: {source: 192.0.2.1}
    repeat: 50
    expect: {outcome: admitted}
  - request: {path: /login, source: 192.0.2.2}
    expect: {status: 429, limit: all-visitors}
  - request: {method: OPTIONS, path: /orders, source: 192.0.2.3}
    expect: {status: 429, limit: all-visitors}
  - request: {headers: {x-customer: ""}}
    expect: {status: 429, limit: all-visitors}
