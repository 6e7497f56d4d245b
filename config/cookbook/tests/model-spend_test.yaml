policies: [../model-spend.yaml]
tests:
- name: each team pays for its tokens by the price of the model
  steps:
  # An unnamed model pays the highest price.
  - request: {claims: {org: a}}
    response:
      json: {object: chat.completion, usage: {prompt_tokens: 20000000, prompt_tokens_details: {cached_tokens: 4000000}, completion_tokens: 100}}
    repeat: 3
    expect: {outcome: admitted}
  - expect: {status: 402, limit: spend}
  # Writing to the cache costs as much as other input.
  - request: {claims: {org: b}}
    response:
      json: {object: chat.completion, usage: {prompt_tokens: 20000000, prompt_tokens_details: {cache_write_tokens: 19999000}, completion_tokens: 100}}
    repeat: 2
    expect: {outcome: admitted}
  - expect: {status: 402, limit: spend}
  # 800 million tokens of this model cost $200.
  - request: {claims: {org: c}}
    response:
      json: {object: chat.completion, model: gpt-5-mini-2025-08-07, usage: {prompt_tokens: 800000000, completion_tokens: 0}}
    repeat: 25
    expect: {outcome: admitted}
  - expect: {status: 402, limit: spend}
- name: a team may cancel a batch, but not create one
  steps:
  - request: {method: POST, path: /v1/messages/batches, claims: {org: d}}
    expect: {status: 403, limit: batches}
  - request: {method: POST, path: /v1/batches/1/cancel, claims: {org: d}}
    expect: {status: 200}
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
