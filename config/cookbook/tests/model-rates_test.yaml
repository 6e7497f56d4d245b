policies: [../model-rates.yaml]
tests:
- name: each family of models has its own rate
  steps:
  # Unknown and missing names share the lowest rate.
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: gpt-5-pro}}
    repeat: 10
    expect: {outcome: admitted}
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: gpt-5-mini-pro}}
    repeat: 10
    expect: {outcome: admitted}
  - expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: ""}}
    expect: {status: 429, limit: by-body, emptyKey: true}
  - request: {method: POST, claims: {org: acme}, path: /v1beta/interactions, json: {model: gemini-2.5-pro}}
    expect: {status: 429, limit: by-body}
  # A dated name belongs to its family.
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: claude-sonnet-4-5}}
    repeat: 50
    expect: {outcome: admitted}
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: claude-sonnet-4-5-20250929}}
    repeat: 50
    expect: {outcome: admitted}
  - expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /v1/chat/completions, json: {model: gpt-5-mini}}
    repeat: 600
    expect: {outcome: admitted}
  - expect: {status: 429, limit: by-body}
  # An upload is not refused, although it is no JSON.
  - request: {method: POST, path: /upload/v1beta/files, body: an image}
    expect: {outcome: not_limited}
  - request: {method: POST, claims: {org: acme}, path: "/v1beta/models/gemini-2.5-pro:generateContent"}
    repeat: 20
    expect: {outcome: admitted}
  - expect: {status: 429, limit: by-path}
  - request: {method: POST, claims: {org: acme}, path: "/v1beta/models/gemini-2.5-flash:streamGenerateContent"}
    repeat: 600
    expect: {outcome: admitted}
  - expect: {status: 429, limit: by-path}
- name: the native routes of model servers count too
  steps:
  - request: {method: POST, claims: {org: acme}, path: /completion, json: {model: llama}}
    repeat: 20
    expect: {outcome: admitted}
  - request: {method: POST, claims: {org: acme}, path: /generate, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /generate_stream, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /api/generate, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /infill, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /invocations, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /embedding, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /encode, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /v1/rerank, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: PUT, claims: {org: acme}, path: /generate, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /v1/score, json: {model: llama}}
    expect: {status: 429, limit: by-body}
  - request: {method: POST, claims: {org: acme}, path: /tokenize, json: {model: llama}}
    expect: {outcome: not_limited}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /v1/messages}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: "/v1beta/models/gemini-2.5-pro:generateContent"}
    expect: {outcome: not_limited}
  # A call without a team counts.
  - request: {method: POST, path: "/v1beta/models/gemini-2.5-pro:generateContent"}
    expect: {outcome: admitted, emptyKey: true}
