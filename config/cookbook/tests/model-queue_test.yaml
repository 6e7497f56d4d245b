policies: [../model-queue.yaml]
tests:
- name: the 33rd request waits only if the Gateway allows it
  steps:
  - request: {method: POST, path: /v1/messages, claims: {org: a}}
    response: {after: 20s}
    repeat: 32
    expect: {outcome: admitted}
  - expect: {status: 429, limit: servers}
  - request: {method: GET, path: /v1/models, claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: /v1/messages, claims: {org: b}, maxWait: 30s}
    expect: {outcome: admitted, waited: 20s}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/messages}
    expect: {outcome: not_limited}
