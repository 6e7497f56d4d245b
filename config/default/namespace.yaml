apiVersion: v1
kind: Namespace
metadata:
  name: sluice-system
  labels: {pod-security.kubernetes.io/enforce: restricted}
  # Flux and Argo CD never delete the namespace, because that would delete all enforcers and their counts.
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
