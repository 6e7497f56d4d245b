policies: [../model-tokens.yaml]
tests:
- name: cache reads are free, and output and cache writes are not
  steps:
  - request: {claims: {org: a}}
    response:
      json: {type: message, stop_reason: end_turn, usage: {input_tokens: 1000, cache_read_input_tokens: 90000, output_tokens: 2000}}
    repeat: 4
    expect: {outcome: admitted, remaining: {input: 26000, output: 0}}
  - expect: {status: 429, limit: output}
  - request: {claims: {org: b}}
    response:
      json: {type: message, stop_reason: end_turn, usage: {input_tokens: 5000, cache_creation_input_tokens: 10000, output_tokens: 1}}
    repeat: 2
    expect: {outcome: admitted}
  - expect: {status: 429, limit: input}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/messages}
    expect: {outcome: not_limited}
  # A request with the key counts, whatever its method.
  - request: {method: OPTIONS, claims: {org: a}}
    expect: {outcome: admitted}
  # So does a call or a WebSocket without a team.
  - request: {method: POST, path: /v1/messages}
    expect: {outcome: admitted, emptyKey: true}
  - request: {path: /v1/realtime, headers: {Upgrade: websocket}}
    expect: {outcome: admitted, emptyKey: true}
