# The Helm chart with Flux. Use it in place of the two objects named sluice in flux.yaml.
# Replace the images with those that `make push` prints. See docs/gitops.md.
#
#   kubectl apply -f config/gitops/flux-helm.yaml
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: sluice, namespace: flux-system}
spec:
  url: https://github.com/sluice-dev/sluice
  ref: {tag: v1.2.3}  # the tag or the commit from which you built the images
  interval: 10m
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: sluice, namespace: flux-system}
spec:
  chart:
    spec:
      sourceRef: {kind: GitRepository, name: sluice}
      chart: ./charts/sluice
      reconcileStrategy: Revision  # the chart's version changes only with a release
  releaseName: sluice
  targetNamespace: sluice-system
  storageNamespace: sluice-system
  interval: 10m
  # The chart's hook waits for the rollout of the enforcers, and a revert waits for the hook.
  # A longer rollout goes on, and passes a retry.
  timeout: 30s
  # Retry, because an automatic rollback to an earlier release can lose usage.
  install:
    createNamespace: true
    strategy: {name: RetryOnFailure, retryInterval: 15s}
  upgrade:
    strategy: {name: RetryOnFailure, retryInterval: 15s}
  driftDetection: {mode: enabled}
  values:
    waitForPools: {printLog: false}  # helm-controller 1.6 crashes when it prints the log of a failed hook
    manager:
      image: {repository: registry.example.com/sluice/manager, tag: v1.2.3}
    enforcer:
      image: {repository: registry.example.com/sluice/enforcer, tag: v1.2.3}
    # To keep the counts in PostgreSQL. A rebuilt cluster finds them by poolName.
    # defaultPoolSpec:
    #   storage: {postgres: {secretRef: {name: sluice-db}, poolName: eu-west}}
