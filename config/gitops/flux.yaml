# Sluice and policies with Flux: first the operator, then the objects that need its CRDs.
# Replace url and path of the second source by those of your own repository, and the images by those
# that `make push` prints.
#
#   kubectl apply -f config/gitops/flux.yaml
#
# `wait` waits until everything is Ready: the manager runs, and every enforcer has each policy.
# A rejected policy fails at once, and its condition has the reason. Flux deletes what you remove
# from Git, even while the manager is down, because no object has a finalizer.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: sluice, namespace: flux-system}
spec:
  url: https://github.com/sluice-dev/sluice
  ref: {tag: v1.2.3}  # the tag or the commit from which you built the images
  interval: 10m
---
# Flux does not create the namespace of the policies.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: sluice, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: sluice}
  path: ./config/default
  images:
  - {name: ghcr.io/sluice-dev/manager, newName: registry.example.com/sluice/manager, newTag: v1.2.3}
  - {name: ghcr.io/sluice-dev/enforcer, newName: registry.example.com/sluice/enforcer, newTag: v1.2.3}
  interval: 10m
  timeout: 5m
  prune: true
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: sluice-policies, namespace: flux-system}
spec:
  dependsOn: [{name: sluice}]
  sourceRef: {kind: GitRepository, name: sluice}
  path: ./config/samples
  targetNamespace: shop
  interval: 10m
  timeout: 5m
  prune: true
  wait: true
  healthCheckExprs:
  - apiVersion: sluice.dev/v1alpha1
    kind: RateLimitPolicy
    failed: >-
      has(status.conditions) && status.conditions.exists(c, c.status == 'False' && c.observedGeneration == metadata.generation && (c.type == 'Accepted' ||
      c.reason in ['GatewayNotInPool', 'Unsupported', 'Forbidden', 'HookConflict', 'PatchDisabled', 'PatchRejected', 'FilterMissing', 'FilterOrder', 'AmbiguousRoute']))
    current: has(status.conditions) && status.conditions.exists(c, c.type == 'Ready' && c.status == 'True' && c.observedGeneration == metadata.generation)
