policies: [../workers.yaml]
tests:
- name: answered requests return their slots
  steps:
  - request: {headers: {x-api-key: alice}}
    repeat: 30
    expect: {outcome: admitted}
- name: requests that time out in the proxy keep only their client's slots
  steps:
  - request: {headers: {x-api-key: alice}}
    response: {status: 504}
    repeat: 8
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-client}
  - request: {headers: {x-api-key: bob}}
    expect: {outcome: admitted}
  - after: 31s
    request: {headers: {x-api-key: alice}}
    expect: {outcome: admitted}
- name: all clients share 20 workers
  steps:
  - request: {headers: {x-api-key: alice}}
    response: {after: 1m}
    repeat: 8
    expect: {outcome: admitted}
  - request: {headers: {x-api-key: bob}}
    response: {after: 1m}
    repeat: 8
    expect: {outcome: admitted}
  - request: {headers: {x-api-key: carol}}
    response: {after: 1m}
    repeat: 4
    expect: {outcome: admitted}
  - expect: {status: 429, limit: capacity}
