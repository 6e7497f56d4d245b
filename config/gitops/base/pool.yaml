apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata:
  name: default
  namespace: sluice-system
  annotations:
    # Flux and Argo CD never delete the pool.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
    # Otherwise Flux removes the fields that were set with kubectl, such as the storage of an existing pool.
    kustomize.toolkit.fluxcd.io/ssa: Merge
spec:
  # With the image here, an upgrade changes the pool, and so the tools wait for its rollout.
  image: ghcr.io/sluice-dev/enforcer:latest
