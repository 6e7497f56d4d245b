{{- $values := include "sluice.values" . | fromJson -}}
{{- $labels := fromYaml "{app.kubernetes.io/name: sluice, app.kubernetes.io/component: manager}" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice-manager
  namespace: {{ .Release.Namespace }}
  labels: &labels {{ toJson $labels }}
spec:
  replicas: {{ $values.manager.replicas }}
  selector: {matchLabels: *labels}
  template:
    metadata:
      {{- include "sluice.podMetadata" (dict "values" $values "labels" $labels "annotations" dict) | nindent 6 }}
    spec:
      {{- include "sluice.pod" . | nindent 6 }}
      {{- with $values.manager.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
      - name: manager
        {{- include "sluice.container" . | nindent 8 }}
        args:
        - --namespace={{ .Release.Namespace }}
        - --leader-elect
        {{- include "sluice.poolArgs" . | nindent 8 }}
        {{- with $values.manager.logLevel }}
        - --log-level={{ . }}
        {{- end }}
        {{- with $values.manager.logFormat }}
        - --log-format={{ . }}
        {{- end }}
        {{- if $values.manager.profiling }}
        - --profiling
        {{- end }}
        env:
        {{- include "sluice.env" . | nindent 8 }}
        ports:
        - {name: metrics, containerPort: 9090}
        - {name: health, containerPort: 8081}
        livenessProbe: {httpGet: {path: /healthz, port: health}}
        {{- /*
        Without the hook, this probe makes `helm install --wait` wait for the first enforcer. With the
        hook it must not: Helm would time out before the hook can say why. With imagePullSecrets, the
        pool may need a Secret that the user sets afterwards.
        */}}
        {{- $waits := and $values.defaultPool (not $values.waitForPools.enabled) (not $values.imagePullSecrets) }}
        readinessProbe: {httpGet: {path: "/readyz{{ if $waits }}?for=enforcers{{ end }}", port: health}, periodSeconds: 2}
