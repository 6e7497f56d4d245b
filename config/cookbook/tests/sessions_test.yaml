policies: [../sessions.yaml]
tests:
- name: each session has ten look-ups
  steps:
  - request: {headers: {Cookie: theme=dark;session=1}}
    repeat: 10
    expect: {outcome: admitted}
  - expect: {status: 429, limit: per-session}
  - request: {headers: {Cookie: theme=dark;session=2}}
    expect: {outcome: admitted}
- name: new sessions get only what their address has
  steps:
  - {request: {headers: {Cookie: session=1}}, repeat: 10, expect: {outcome: admitted}}
  - {request: {headers: {Cookie: session=2}}, repeat: 10, expect: {outcome: admitted}}
  - {request: {headers: {Cookie: session=3}}, repeat: 10, expect: {outcome: admitted}}
  - request: {headers: {Cookie: session=4}}
    expect: {status: 429, limit: per-address}
