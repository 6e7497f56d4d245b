policies: [../model-routes.yaml]
tests:
- name: the routes with a price pass
  steps:
  - request: {method: POST, path: '/v1/chat/completions', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/v1/messages?beta=true', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/v1/messages/count_tokens', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/generate', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/completion', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/invocations', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/embedding', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/completions', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: POST, path: '/', claims: {org: a}}
    expect: {outcome: not_limited}
- name: a client may read and delete
  steps:
  - request: {method: GET, path: '/v1/models', claims: {org: a}}
    expect: {outcome: not_limited}
  - request: {method: DELETE, path: '/v1/responses/r1', claims: {org: a}}
    expect: {outcome: not_limited}
- name: other calls are denied
  steps:
  - request: {method: POST, path: '/vertex', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/v1/batches', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/lora-adapters', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: PUT, path: '/set_internal_state', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: /vertex}
    expect: {status: 403, limit: other-routes, emptyKey: true}
- name: a listed name does not hide another route
  steps:
  - request: {method: POST, path: '/vertex/generate', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/vertex;/generate', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/generate/../vertex', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/vertex?/generate', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: POST, path: '/vertex%0A/generate', claims: {org: a}}
    expect: {status: 403, limit: other-routes}
- name: a server's administration is denied with any method
  steps:
  - request: {method: GET, path: /flush_cache, claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: DELETE, path: /api/delete, claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: DELETE, path: /v1/models/llama, claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: GET, path: /v1/models/llama, headers: {x-http-method-override: DELETE}, claims: {org: a}}
    expect: {status: 403, limit: other-routes}
  - request: {method: OPTIONS, path: /v1/messages}
    expect: {outcome: not_limited}
