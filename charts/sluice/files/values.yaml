# Settings of the manager. The manager starts the enforcers, and EnforcerPools have their
# settings (kubectl explain epool.spec). With the values below, the chart installs the same
# objects as `kubectl apply -k config/default`, and the hook of waitForPools.

# Install the CustomResourceDefinitions, and upgrade them with the chart. Helm keeps them when
# you uninstall the chart, because deleting them would delete all policies. With false, apply
# config/crd yourself.
crds: true

# Create the EnforcerPool "default" with three enforcers whenever it does not exist, also after
# you deleted it. With false, apply your own pools, in the namespace of this release.
defaultPool: true

# Settings of the pool "default": any fields of an EnforcerPool's spec, such as
# {replicas: 5, storage: {}, podLabels: {team: edge}}. docs/pools.md describes them. A field that you
# remove here is removed from the pool. Fields that others set in the pool stay.
defaultPoolSpec: {}

# Namespaces in which the manager may write the objects that make a Gateway ask a pool: those of the
# Gateways in spec.gateways and, for Traefik, those of their routes. They must exist. See docs/gateway-api.md.
gatewayNamespaces: []

# A hook that waits until the pools run the enforcer image of this release and are ready. Without
# it, an upgrade succeeds even if no new enforcer can start. Helm runs it with and without --wait.
waitForPools:
  enabled: true
  # The hook fails after this time, or after helm's --timeout (5 minutes) if that is shorter.
  # A pool with a full table on busy nodes may need --timeout 20m.
  timeoutSeconds: 1200
  # Helm prints the log of a failed hook. Write false with Flux, whose helm-controller 1.6 crashes on that.
  printLog: true

manager:
  image:
    repository: ghcr.io/sluice-dev/manager
    # A tag, or a digest such as sha256:…. The default is the chart's appVersion.
    tag: ""
    # Always, IfNotPresent or Never. The default is Always for the tag latest, otherwise IfNotPresent.
    pullPolicy: ""
  # One manager works; others take over if it fails. Enforcers also work without a manager.
  replicas: 1
  # 10,000 policies need up to 140 MB.
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  # The lowest level of messages in the log: debug, info, warn or error. The default is info.
  logLevel: ""
  # text or json. The default is text.
  logFormat: ""
  # Serves Go's profiles at 127.0.0.1:6060 in the pod, for kubectl port-forward.
  profiling: false
  nodeSelector: {}
  # Unless these say otherwise, the manager leaves a lost node after 30 s.
  tolerations: []
  affinity: {}
  # A PriorityClass. The default is that of the cluster.
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  # The image runs as user 65532, unless you or OpenShift choose another.
  # Unless you set them, runAsNonRoot is true and seccompProfile is RuntimeDefault.
  podSecurityContext: {}
  # Of the container. Unless you set them, allowPrivilegeEscalation is false,
  # readOnlyRootFilesystem is true, and capabilities drops ALL.
  securityContext: {}
  # Additional environment variables, such as [{name: NO_PROXY, value: .svc}].
  env: []

# The image of the enforcers of pools without spec.image.
enforcer:
  image:
    repository: ghcr.io/sluice-dev/enforcer
    # A tag, or a digest such as sha256:…. The default is the chart's appVersion.
    tag: ""
    # Always, IfNotPresent or Never. The default is Always for the tag latest, otherwise IfNotPresent.
    pullPolicy: ""

# Alerts, a PodMonitor and a Grafana dashboard, as in config/monitoring. The cluster needs the
# Prometheus operator. docs/runbook.md explains each alert.
monitoring:
  enabled: false
  # Labels of the alerts and the PodMonitor, by which your Prometheus selects them, such as
  # {release: prometheus}.
  labels: {}

# Secrets in the namespace of this release with credentials for the registry of the manager's
# image, such as [{name: registry}]. For enforcers, set defaultPoolSpec.imagePullSecrets.
imagePullSecrets: []
