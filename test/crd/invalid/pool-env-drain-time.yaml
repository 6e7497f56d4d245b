# want: the grace period of the pods must cover SLUICE_DRAIN_TIME: set drainTime instead
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {env: [{name: SLUICE_DRAIN_TIME, value: 10m}]}
