# want: should be less than or equal to 16
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: public, trustedHops: 17}]}
