policies: [../block-host.yaml]
tests:
- name: 20 failed logins block the whole host for a day
  steps:
  # Neither running requests nor other paths count.
  - request: {target: httproute/api, path: /download}
    response: {after: 1h}
    repeat: 30
    expect: {status: 200}
  - request: {target: httproute/api, path: /private}
    response: {status: 401}
    repeat: 30
    expect: {status: 401}
  - request: {target: httproute/api, method: POST, path: /login}
    response: {status: 401}
    repeat: 20
    expect: {status: 401}
  - expect: {status: 429, limit: logins, retryAfter: 24h}
  - after: 23h
    request: {target: httproute/blog}
    expect: {status: 429, limit: logins, retryAfter: 1h}
  - after: 1h
    request: {target: httproute/api}
    expect: {status: 200}
- name: a path after the script's name counts, even with a line break
  steps:
  - request: {target: httproute/api, method: POST, path: /login.php/x%0Ay}
    response: {status: 401}
    expect: {remaining: {logins: 19}}
  - request: {target: httproute/api, method: POST, path: /login/x}
    response: {status: 401}
    expect: {remaining: {logins: 18}}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {target: httproute/api, path: /login}
    expect: {outcome: admitted, remaining: {logins: 20}}
  - request: {target: httproute/api, method: OPTIONS, path: /login}
    expect: {outcome: admitted, remaining: {logins: 20}}
