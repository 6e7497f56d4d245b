policies: [../failed-logins.yaml]
tests:
- name: five failed logins ban an address for eleven minutes
  steps:
  - request: {target: httproute/api/login}
    repeat: 10
    expect: {status: 200}
  - response: {status: 401}
    repeat: 5
    expect: {status: 401}
  - expect: {status: 429, limit: failures}
  - request: {target: httproute/api/other}
    expect: {outcome: not_limited}
  - after: 9m
    request: {target: httproute/api/login}
    expect: {status: 429, limit: failures}
  # The window returns its tokens a little late. An attempt before that must not begin a second ban.
  - after: 65s
    expect: {status: 429, limit: failures}
  - after: 55s
    expect: {status: 200}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {target: httproute/api/login, path: /login}
    expect: {outcome: admitted, remaining: {failures: 5}}
  - request: {target: httproute/api/login, method: OPTIONS, path: /login}
    expect: {outcome: admitted, remaining: {failures: 5}}
