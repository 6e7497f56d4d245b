policies: [policies.yaml]
frontEnd: forward-auth
tests:
- name: the key is empty on purpose
  steps:
  - request: {domain: short}
    expect: {status: 200, emptyKey: true}
