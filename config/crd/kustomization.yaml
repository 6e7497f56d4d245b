apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- bases/sluice.dev_enforcerpools.yaml
- bases/sluice.dev_ratelimitpolicies.yaml
# Flux and Argo CD never delete the CRDs, because that would delete the policies of all teams.
commonAnnotations:
  argocd.argoproj.io/sync-options: Prune=false,Delete=false
  kustomize.toolkit.fluxcd.io/prune: disabled
