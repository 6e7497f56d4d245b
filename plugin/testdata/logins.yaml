# The tests of the login recipe in docs/policies.md.
policies: [guide.yaml]
tests:
- name: case and blanks give a name no further attempts
  steps:
  - request: {method: POST, path: /login, json: {username: alice}}
    repeat: 10
    expect: {status: 200}
  - request: {method: POST, path: /login, source: 192.0.2.2, json: {username: " Alice"}}
    expect: {status: 429, limit: logins}
  - request: {method: POST, path: /login, source: 192.0.2.2, json: {username: "\ufeffalice"}}
    expect: {status: 429, limit: logins}
  - request: {method: POST, path: /login, json: {username: bob}}
    expect: {status: 200}
- name: spellings beyond ASCII share the attempts of their address
  steps:
  - request: {method: POST, path: /login, json: {username: "alice\u200b"}}
    repeat: 10
    expect: {status: 200}
  - request: {method: POST, path: /login, json: {username: "\uff41lice"}}
    expect: {status: 429, limit: spellings}
  - request: {method: POST, path: /login, json: {username: bob}}
    expect: {status: 200}
  - request: {method: POST, path: /login, source: 192.0.2.2, json: {username: Émile}}
    repeat: 10
    expect: {status: 200}
- name: a page with a prefilled name is free
  steps:
  - request: {path: "/login?username=%C3%89mile"}
    repeat: 20
    expect: {outcome: not_limited}
