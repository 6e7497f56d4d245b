policies: [../failed-form-logins.yaml]
tests:
- name: correct logins and visits to the form are free
  steps:
  - request: {method: POST, path: /login}
    response: {status: 302, headers: {set-cookie: csrftoken=1}}
    repeat: 20
    expect: {status: 302, remaining: {failures: 5}}
  - request: {path: "/login?next=/cart"}
    expect: {outcome: not_limited}
- name: every other attempt counts
  steps:
  - request: {method: POST, path: /login}
    response: {status: 200, headers: {set-cookie: csrftoken=1}}
    expect: {remaining: {failures: 4}}
  - response: {status: 302, headers: {set-cookie: session=1}}
    expect: {remaining: {failures: 3}}
  - request: {method: PUT, path: /login}
    expect: {remaining: {failures: 2}}
  - request: {path: "/login?password=guess"}
    expect: {remaining: {failures: 1}}
  - request: {method: POST, path: /login/x%0Ay}
    expect: {status: 200}
  - expect: {status: 429, limit: failures, retryAfter: 11m}
  - after: 11m
    expect: {status: 200}
- name: a backslash hides no login, and other escapes are free
  steps:
  - request: {method: POST, path: /%5Clogin}
    expect: {remaining: {failures: 4}}
  - request: {method: POST, path: '/x/\../../login'}
    expect: {remaining: {failures: 3}}
  - request: {method: POST, path: '/files/a%5Bb?user=SHOP%5Calice'}
    expect: {outcome: not_limited}
