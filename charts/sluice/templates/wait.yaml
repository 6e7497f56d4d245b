{{- $values := include "sluice.values" . | fromJson -}}
{{- if $values.waitForPools.enabled -}}
{{- /*
Helm does not know the enforcers, so this hook waits for them. It does not run after a rollback, which
must work while a pool is broken. It skips an installation if the pool may need a pull Secret that the
user sets afterwards.
*/ -}}
{{- $needsSecret := and $values.imagePullSecrets (not $values.defaultPoolSpec.imagePullSecrets) -}}
{{- $labels := fromYaml "{app.kubernetes.io/name: sluice, app.kubernetes.io/component: hook}" -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: sluice-wait-for-pools
  namespace: {{ .Release.Namespace }}
  labels: {{ toJson $labels }}
  annotations:
    helm.sh/hook: {{ if not $needsSecret }}post-install,{{ end }}post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- if $values.waitForPools.printLog }}
    helm.sh/hook-output-log-policy: hook-failed
    {{- end }}
spec:
  # Exit code 1 is the answer. Only a pod that was evicted or killed is replaced.
  backoffLimit: 2
  podFailurePolicy:
    rules:
    - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
    - {action: FailJob, onExitCodes: {containerName: wait, operator: In, values: [1]}}
  # For a pod that never starts. This deadline deletes the pod and its log, so it comes later.
  activeDeadlineSeconds: {{ add $values.waitForPools.timeoutSeconds 300 }}
  # helm uninstall does not delete a failed hook.
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- /* The sidecar of a service mesh would keep the Job running. */}}
      {{- $_ := set $labels "sidecar.istio.io/inject" "false" }}
      {{- include "sluice.podMetadata" (dict "values" $values "labels" $labels "annotations" (dict "linkerd.io/inject" "disabled")) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "sluice.pod" . | nindent 6 }}
      {{- /* An anti-affinity between managers could leave no node for this pod. */}}
      {{- with pick $values.manager.affinity "nodeAffinity" }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
      - name: wait
        {{- include "sluice.container" . | nindent 8 }}
        args:
        - --version  # a manager that does not know SLUICE_WAIT_FOR_POOLS then succeeds at once
        - --namespace={{ .Release.Namespace }}
        {{- include "sluice.poolArgs" . | nindent 8 }}
        env:
        - {name: SLUICE_WAIT_FOR_POOLS, value: {{ int $values.waitForPools.timeoutSeconds }}s}
        {{- include "sluice.env" . | nindent 8 }}
        terminationMessagePolicy: FallbackToLogsOnError
{{- end }}
