# want: counts cannot move between namespaces
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    formerly: {policy: bank/api}
    rate: {requests: 10, per: 1h}
