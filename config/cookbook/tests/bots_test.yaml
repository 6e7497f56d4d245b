policies: [../bots.yaml]
tests:
- name: a bot and its address have 50 requests each, and interactions are exempt
  steps:
  - request: {claims: {sub: a}}
    repeat: 50
    expect: {outcome: admitted}
  - expect: {status: 429, limit: global}
  - request: {source: 192.0.2.1}
    repeat: 50
    expect: {outcome: admitted}
  - expect: {status: 429, limit: global}
  - request: {target: httproute/api/interactions, claims: {sub: a}}
    repeat: 51
    expect: {outcome: not_limited}
- name: a visit to the login page and a preflight count only for their own address
  steps:
  - request: {path: /login}
    expect: {outcome: admitted, remaining: {global: 49}}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: admitted, remaining: {global: 48}}
  - request: {method: OPTIONS, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {global: 49}}
