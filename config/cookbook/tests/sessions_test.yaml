policies: [../sessions.yaml]
tests:
- name: each session has ten look-ups
  steps:
  - request: {headers: {Cookie: theme=dark;session=1}}
    repeat: 10
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-session}
  - request: {headers: {Cookie: theme=dark;session=2}}
    expect: {outcome: admitted}
- name: new sessions get only what their address has
  steps:
  - {request: {headers: {Cookie: session=1}}, repeat: 10, expect: {outcome: admitted}}
  - {request: {headers: {Cookie: session=2}}, repeat: 10, expect: {outcome: admitted}}
  - {request: {headers: {Cookie: session=3}}, repeat: 10, expect: {outcome: admitted}}
  - request: {headers: {Cookie: session=4}}
    expect: {status: 429, limit: per-address}
- name: a visit to the login page and a preflight count only for their own address
  steps:
  - request: {path: /login}
    expect: {outcome: admitted, remaining: {per-address: 29}}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: admitted, remaining: {per-address: 28}}
  - request: {method: OPTIONS, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {per-address: 29}}
- name: dropping or repeating the cookie escapes no limit
  steps:
  - {request: {source: 192.0.2.2}, repeat: 30, expect: {outcome: admitted}}
  - expect: {status: 429, limit: per-address}
  - {request: {headers: {Cookie: session=;session=1}}, repeat: 10, expect: {outcome: admitted, emptyKey: true}}
  - expect: {status: 429, limit: per-session, emptyKey: true}
