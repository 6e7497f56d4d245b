{{- $values := include "sluice.values" . | fromJson -}}
{{- range $values.gatewayNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: {{ quote . }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
