policies: [../page-size.yaml]
frontEnd: traefik-gateway # without onInvalidCost, it would charge 1 for an invalid size
tests:
- name: ten pages of 100 use up the quota
  steps:
  - request: {path: "/products?per_page=100"}
    repeat: 10
    expect: {outcome: admitted}
  - expect: {status: 429, limit: items}
- name: no spelling makes a page cheaper
  steps:
  - request: {path: "/products?per_page=1&per_page=100"}
    expect: {outcome: admitted, remaining: {items: 900}}
  - request: {path: "/products?per_page=100.0"}
    expect: {outcome: admitted, remaining: {items: 800}}
  - request: {path: "/products?per_page=0"}
    expect: {outcome: admitted, remaining: {items: 770}}
  - request: {path: "/Products/?per_page=1&x=#&per_page=100"}
    expect: {outcome: admitted, remaining: {items: 670}}
  - request: {path: "/products?per_page=-1"}
    expect: {status: 400}
  - request: {path: "/products?per_page=all"}
    expect: {status: 400}
- name: the login page is free, and a preflight counts only for its own address
  steps:
  - request: {path: /login}
    expect: {outcome: not_limited}
  - request: {method: OPTIONS, path: /products}
    expect: {outcome: admitted, remaining: {items: 970}}
  - request: {method: OPTIONS, path: /products, source: 192.0.2.2}
    expect: {outcome: admitted, remaining: {items: 970}}
