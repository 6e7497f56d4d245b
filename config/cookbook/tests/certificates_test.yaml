policies: [../certificates.yaml]
tests:
- name: the 51st certificate is denied
  steps:
  - request: {domain: certificates, descriptors: [{registered_domain: example.com}]}
    repeat: 50
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-domain}
- name: a visit to the login page and a preflight use no quota
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
