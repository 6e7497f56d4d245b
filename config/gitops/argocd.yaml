# Sluice and policies with Argo CD. Replace repoURL and path of the second Application by those
# of your own repository, and the images by those that `make push` prints. If Sluice is already
# installed, read docs/gitops.md first.
#
#   kubectl patch configmap argocd-cm -n argocd --patch-file config/gitops/argocd-health.yaml
#   kubectl apply -f config/gitops/argocd.yaml
#
# The patch makes Argo CD read the conditions. With server-side apply and diff, Argo CD ignores
# fields that other programs own. The operator's objects belong to their EnforcerPool, so Argo CD
# shows them below it and never prunes them.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: sluice
  namespace: argocd
  annotations: {argocd.argoproj.io/compare-options: ServerSideDiff=true}
spec:
  project: default
  source:
    repoURL: https://github.com/sluice-dev/sluice
    targetRevision: v1.2.3  # the tag or the commit from which you built the images
    path: config/gitops/base
    kustomize:
      images:
      - ghcr.io/sluice-dev/manager=registry.example.com/sluice/manager:v1.2.3
      - ghcr.io/sluice-dev/enforcer=registry.example.com/sluice/enforcer:v1.2.3
      # To keep the counts in PostgreSQL. A rebuilt cluster finds them by poolName.
      # patches:
      # - target: {kind: EnforcerPool, name: default}
      #   patch: |
      #     - {op: add, path: /spec/storage, value: {postgres: {secretRef: {name: sluice-db}, poolName: eu-west}}}
  destination: {server: https://kubernetes.default.svc, namespace: sluice-system}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [ServerSideApply=true, PruneLast=true]
    # Few retries, because they ignore a change of this Application, such as a corrected image.
    retry: {limit: 3, refresh: true, backoff: {duration: 5s, factor: 2, maxDuration: 10s}}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: sluice-policies
  namespace: argocd
  annotations: {argocd.argoproj.io/compare-options: ServerSideDiff=true}
spec:
  project: default
  source: {repoURL: https://github.com/sluice-dev/sluice, targetRevision: main, path: config/samples}
  destination: {server: https://kubernetes.default.svc, namespace: shop}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    - PruneLast=true  # a renamed policy stays until its replacement is in force
    # The retries wait for the CRDs. With refresh, each one takes the newest commit, such as a revert.
    retry: {limit: 30, refresh: true, backoff: {duration: 5s, factor: 2, maxDuration: 10s}}
