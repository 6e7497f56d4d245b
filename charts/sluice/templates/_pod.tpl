{{- /* What the pods of the manager and of the hook have in common. */ -}}

{{- /* sluice.podMetadata returns the metadata of a pod. Its arguments: values, and the pod's own labels and annotations. */ -}}
{{- define "sluice.podMetadata" -}}
{{- range $name, $_ := pick .values.manager.podLabels "app.kubernetes.io/name" "app.kubernetes.io/component" "sluice.dev/pool" "pod-template-hash" -}}
{{- fail (printf "manager.podLabels: the label %s selects pods; use another name" $name) -}}
{{- end -}}
labels: {{ merge (dict) .labels .values.manager.podLabels | toJson }}
{{- with merge .annotations .values.manager.podAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end -}}

{{- /* sluice.pod returns the fields of a pod's spec, without the containers. */ -}}
{{- define "sluice.pod" -}}
{{- $values := include "sluice.values" . | fromJson -}}
serviceAccountName: sluice-manager
{{- $restricted := fromYaml "{runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}" }}
securityContext: {{ $values.manager.podSecurityContext | mergeOverwrite $restricted | toJson }}
{{- with $values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with $values.manager.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- /* Kubernetes uses the first toleration that matches a taint, so those of the user win. */}}
{{- $tolerations := $values.manager.tolerations | default list }}
{{- if not (has (dict "operator" "Exists") $tolerations) }}
{{- range list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
{{- $tolerations = append $tolerations (dict "key" . "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 30) }}
{{- end }}
{{- end }}
tolerations: {{ toJson $tolerations }}
{{- with $values.manager.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- end -}}

{{- /*
sluice.container returns fields of a container. It always sets the pull policy: the default of the
API server would stay when the tag changes.
*/ -}}
{{- define "sluice.container" -}}
{{- $values := include "sluice.values" . | fromJson -}}
{{- $image := include "sluice.image" (dict "image" $values.manager.image "chart" .Chart) -}}
image: {{ $image }}
imagePullPolicy: {{ $values.manager.image.pullPolicy | default (ternary "Always" "IfNotPresent" (hasSuffix ":latest" $image)) }}
resources: {{ toJson $values.manager.resources }}
{{- $restricted := fromYaml "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
securityContext: {{ $values.manager.securityContext | mergeOverwrite $restricted | toJson }}
{{- end -}}

{{- /* sluice.poolArgs returns the flags about pools. Older managers accept those of the default values. */ -}}
{{- define "sluice.poolArgs" -}}
{{- $values := include "sluice.values" . | fromJson -}}
{{- if $values.defaultPool -}}
- --default-pool
{{ end -}}
- --enforcer-image=$(ENFORCER_IMAGE)
{{- with $values.enforcer.image.pullPolicy }}
- --enforcer-pull-policy={{ . }}
{{- end }}
{{- /* The kubelet would expand $(NAME) in an argument. It turns $$ back into $. */}}
{{- with include "sluice.defaultPoolSpec" . | replace "$" "$$" }}
- {{ print "--default-pool-spec=" . | toJson }}
{{- end }}
{{- end -}}

{{- /* sluice.env returns the environment variables of a container. */ -}}
{{- define "sluice.env" -}}
{{- $values := include "sluice.values" . | fromJson -}}
- {name: ENFORCER_IMAGE, value: {{ include "sluice.image" (dict "image" $values.enforcer.image "chart" .Chart) | quote }}}
{{- range $values.manager.env }}
{{- if has .name (list "ENFORCER_IMAGE" "SLUICE_WAIT_FOR_POOLS") }}
{{- fail (printf "manager.env: the chart sets %s; use the values enforcer.image and waitForPools instead" .name) }}
{{- end }}
- {{ toJson . }}
{{- end }}
{{- end -}}
