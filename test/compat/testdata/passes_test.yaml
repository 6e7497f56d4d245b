policies: [policies.yaml]
tests:
- name: the second request gets 429
  steps:
  - request: {domain: short, headers: {x-api-key: a}}
    expect: {status: 200}
  - expect: {status: 429, limit: main}
