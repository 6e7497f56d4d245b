# want: use a number of days from 3d to 9999d
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {storage: {postgres: {secretRef: {name: db}, retention: 2d}}}
