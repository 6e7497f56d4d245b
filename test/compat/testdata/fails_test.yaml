policies: [policies.yaml]
tests:
- name: the first request gets 429
  steps:
  - request: {domain: short, headers: {x-api-key: a}}
    expect: {status: 429}
