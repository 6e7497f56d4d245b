# Plans, numbers and billing days from a table.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: plans}
spec:
  table: {name: paying_customers-2, key: "jwt['sub']"}
  limits:
  - name: without-key
    rate: {requests: 10, per: 1s}
    overrides: [{when: ["row['plan'] == 'pro'"], unlimited: true}]
  - name: spend
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 100, per: Month, from: {requests: "int(row['quota'])", startDay: "int(row['day'])"}}
    notifyAt: [1, 80, 100]
    overrides:
    - {when: ["row['plan'] == 'trial'"], rate: {requests: 5, per: Week, from: {startDay: "int(row['weekday'])"}}}
    - {when: ["row['plan'] == ''"], key: ["test-*"], deny: true}
