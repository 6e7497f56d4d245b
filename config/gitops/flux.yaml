# Sluice and policies with Flux. Replace the images with those that `make push` prints, and the url and
# path of sluice-policies with your own. If Sluice is already installed, read docs/gitops.md first.
#
#   kubectl apply -f config/gitops/flux.yaml
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: sluice, namespace: flux-system}
spec:
  url: https://github.com/sluice-dev/sluice
  ref: {tag: v1.2.3}  # the tag or the commit from which you built the images
  interval: 10m
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: sluice, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: sluice}
  path: ./config/gitops/base
  images:
  - {name: ghcr.io/sluice-dev/manager, newName: registry.example.com/sluice/manager, newTag: v1.2.3}
  - {name: ghcr.io/sluice-dev/enforcer, newName: registry.example.com/sluice/enforcer, newTag: v1.2.3}
  # To keep the counts in PostgreSQL. A rebuilt cluster finds them by poolName.
  # patches:
  # - target: {kind: EnforcerPool, name: default}
  #   patch: |
  #     - {op: add, path: /spec/storage, value: {postgres: {secretRef: {name: sluice-db}, poolName: eu-west}}}
  interval: 10m
  retryInterval: 10s
  timeout: 45s  # Flux applies no revert while it waits. A longer rollout goes on, and passes a later check.
  prune: true
  wait: true
---
# Flux does not create the namespace of the policies.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: sluice-policies, namespace: flux-system}
spec:
  url: https://github.com/sluice-dev/sluice
  ref: {branch: main}
  interval: 30s
---
# Flux retries this until the CRDs exist. With dependsOn, a failed rollout would block all changes of policies.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: sluice-policies, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: sluice-policies}
  path: ./config/samples
  targetNamespace: shop
  interval: 10m
  retryInterval: 10s
  timeout: 45s
  prune: true
  wait: true
