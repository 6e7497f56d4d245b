# want: onUnreachable belongs to sharing Exact, to inFlight, and to FairShare with wait: set sharing: Exact, or remove onUnreachable
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  limits:
  - name: one
    rate: {requests: 1, per: 1s}
    sharing: Gossip
    onUnreachable: Deny
