{{- $values := include "sluice.values" . | fromJson -}}
{{- /* `make manifests` copies the files from config. */ -}}
{{- if $values.crds }}
{{- range $path, $text := .Files.Glob "files/crd/*.yaml" }}
---
{{ $text | toString | replace "  annotations:\n    controller-gen" "  annotations:\n    helm.sh/resource-policy: keep\n    controller-gen" }}
{{- end }}
{{- end }}
{{- range $path, $text := .Files.Glob "files/rbac/*.yaml" }}
---
{{ $text | toString | replace "namespace: sluice-system" (printf "namespace: %s" $.Release.Namespace) | replace "serviceaccounts:sluice-system" (printf "serviceaccounts:%s" $.Release.Namespace) }}
{{- end }}
