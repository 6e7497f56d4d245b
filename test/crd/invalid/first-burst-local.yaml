# want: firstBurst belongs to sharing Gossip: remove firstBurst or sharing
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    sharing: Local
    firstBurst: Share
