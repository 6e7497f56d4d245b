# want: use a duration from 1ms to 60s
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: public, maxWait: 61s}]}
