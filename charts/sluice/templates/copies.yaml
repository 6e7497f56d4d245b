{{- $values := include "sluice.values" . | fromJson -}}
{{- /* `make manifests` copies the files from config. */ -}}
{{- if $values.crds }}
{{- $keep := list "helm.sh/resource-policy: keep" "argocd.argoproj.io/sync-options: Prune=false,Delete=false" "kustomize.toolkit.fluxcd.io/prune: disabled" | join "\n    " }}
{{- range $path, $text := .Files.Glob "files/crd/*.yaml" }}
---
{{ $text | toString | replace "  annotations:\n    controller-gen" (printf "  annotations:\n    %s\n    controller-gen" $keep) }}
{{- end }}
{{- end }}
{{- range $path, $text := .Files.Glob "files/rbac/*.yaml" }}
---
{{ $text | toString | replace "namespace: sluice-system" (printf "namespace: %s" $.Release.Namespace) | replace "serviceaccounts:sluice-system" (printf "serviceaccounts:%s" $.Release.Namespace) }}
{{- end }}
