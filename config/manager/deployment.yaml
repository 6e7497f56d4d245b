apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice-manager
  namespace: sluice-system
  labels: &labels {app.kubernetes.io/name: sluice, app.kubernetes.io/component: manager}
spec:
  replicas: 1
  selector: {matchLabels: *labels}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: sluice-manager
      # The image sets the user, so that OpenShift can assign another.
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      # Leave a lost node after 30 s instead of 5 minutes: no change takes effect meanwhile.
      tolerations:
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      containers:
      - name: manager
        image: ghcr.io/sluice-dev/manager
        # Without it, the default Always of the tag latest would stay after a change of the tag.
        imagePullPolicy: IfNotPresent
        args: [--namespace=$(MANAGER_NAMESPACE), --leader-elect, --default-pool, --enforcer-image=$(ENFORCER_IMAGE)]
        env:
        - {name: ENFORCER_IMAGE, value: ghcr.io/sluice-dev/enforcer}
        - {name: MANAGER_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        ports:
        - {name: metrics, containerPort: 9090}
        - {name: health, containerPort: 8081}
        livenessProbe: {httpGet: {path: /healthz, port: health}}
        readinessProbe: {httpGet: {path: /readyz, port: health}, periodSeconds: 2}
        resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
