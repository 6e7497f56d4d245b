# want: Unsupported value: "Text"
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: a}
spec:
  limits:
  - {name: b, keyVisibility: Text, rate: {requests: 1, per: 1h}}
