policies: [../slow-routes.yaml]
tests:
- name: abandoned searches return their slots
  steps:
  - request: {path: /search, headers: {x-api-key: alice}}
    response: {status: 504}
    repeat: 30
    expect: {outcome: admitted}
- name: abandoned reports block only the slow routes of their client
  steps:
  - request: {path: /reports/7, headers: {x-api-key: alice}}
    response: {status: 504}
    repeat: 8
    expect: {outcome: admitted}
  - expect: {status: 429, limit: slow-routes}
  - request: {path: /search, headers: {x-api-key: alice}}
    expect: {outcome: admitted}
  - request: {path: /reports/7, headers: {x-api-key: bob}}
    expect: {outcome: admitted}
  - after: 31s
    request: {path: /reports/7, headers: {x-api-key: alice}}
    expect: {outcome: admitted}
