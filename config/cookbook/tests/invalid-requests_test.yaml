policies: [../invalid-requests.yaml]
tests:
- name: 10,000 invalid requests ban an address from all routes for an hour
  steps:
  - request: {target: httproute/api}
    repeat: 10
    expect: {status: 200}
  - response: {status: 403}
    repeat: 10000
    expect: {status: 403}
  - expect: {status: 429, limit: invalid, retryAfter: 1h}
  - after: 59m
    request: {target: httproute/blog}
    expect: {status: 429, limit: invalid, retryAfter: 1m}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {target: httproute/api, path: /login}
    expect: {outcome: admitted, remaining: {invalid: 10000}}
  - request: {target: httproute/api, method: OPTIONS, path: /login}
    expect: {outcome: admitted, remaining: {invalid: 10000}}
