policies: [../vendor.yaml]
tests:
- name: calls wait for the rate
  steps:
  - request: {headers: {x-work: interactive}}
    expect: {outcome: admitted}
  - expect: {status: 429, limit: rate}
  - request: {headers: {x-work: batch}, maxWait: 1s}
    repeat: 20
    expect: {outcome: admitted}
- name: the fifth call waits for a slot
  steps:
  - request: {headers: {x-work: interactive}, maxWait: 5s}
    response: {after: 8s}
    repeat: 4
    expect: {outcome: admitted}
  - expect: {status: 429, limit: parallel}
  - expect: {outcome: admitted}
- name: visitors of your site use none of the vendor's limit, but every worker does
  steps:
  - request: {domain: storefront, path: /login}
    expect: {outcome: not_limited}
  - request: {domain: storefront, method: OPTIONS, path: /orders}
    expect: {outcome: not_limited}
  - request: {domain: vendor}
    expect: {outcome: admitted, emptyKey: true}
