policies: [../sign-ups.yaml]
tests:
- name: each address may sign up ten times
  steps:
  - request: {source: "2001:db8::1"}
    repeat: 10
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-address}
  - request: {source: "2001:db8::2"}
    repeat: 10
    expect: {outcome: admitted, remaining: {per-network: 480}}
  - expect: {status: 429, limit: per-address}
  - request: {target: httproute/api/other, source: "2001:db8::1"}
    expect: {outcome: not_limited}
- name: the login page is free, and a preflight counts only for its own address
  steps:
  - request: {target: httproute/api/login, path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS}
    expect: {outcome: admitted, remaining: {per-address: 9}}
  - request: {method: OPTIONS, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {per-address: 9}}
