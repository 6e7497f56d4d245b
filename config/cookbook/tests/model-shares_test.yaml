policies: [../model-shares.yaml]
tests:
- name: after four large calls, another team waits for the tokens of a large one
  steps:
  - request: {method: POST, path: /v1/messages, json: {model: large}, claims: {org: support}}
    response:
      json: {type: message, stop_reason: end_turn, usage: {input_tokens: 8000, output_tokens: 2000}}
    repeat: 4
    expect: {outcome: admitted}
  - expect: {status: 429, limit: tokens}
  - request: {method: GET, path: /v1/models, claims: {org: support}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: /v1/messages, json: {model: large}, claims: {org: search}, maxWait: 30s}
    expect: {outcome: admitted, waited: 1s}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/messages}
    expect: {outcome: not_limited}
