policies: [../failed-basic-pages.yaml]
tests:
- name: the right password is free, and wrong ones are slowed down without a ban
  steps:
  - request: {headers: {authorization: Basic right}}
    repeat: 300
    expect: {status: 200}
  - request: {headers: {authorization: Basic wrong}}
    response: {status: 401}
    repeat: 200
    expect: {status: 401}
  - expect: {status: 429, limit: failures}
  - after: 5s
    expect: {outcome: admitted}
