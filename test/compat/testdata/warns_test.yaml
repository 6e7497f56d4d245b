policies: [policies.yaml]
tests:
- name: the key is empty by accident
  steps:
  - request: {domain: short}
    expect: {status: 200}
