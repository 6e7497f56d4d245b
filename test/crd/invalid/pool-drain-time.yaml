# want: use a duration from 1s to 1h, such as 90s or 10m
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {drainTime: 61m}
