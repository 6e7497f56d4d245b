# All fields for enforcers that the operator runs.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: everything}
spec:
  allowedNamespaces: {from: Selector, selector: {matchExpressions: [{key: team, operator: In, values: [payments]}, {key: trial, operator: DoesNotExist}]}}
  domains: [{name: shop, namespace: shop}, {name: eu/shop-2, namespace: shop}, {name: "shop.*", namespace: shop}, {name: "*", namespace: platform}]
  defaults: {mode: Shadow, sharing: Exact, onUnreachable: Deny, firstBurst: Share}
  autoscaling: {minReplicas: 1, maxReplicas: 1000, targetCPUUtilizationPercentage: 50, targetCallsPerSecond: 20000}
  image: registry.example.com/enforcer@sha256:0000000000000000000000000000000000000000000000000000000000000000
  imagePullPolicy: IfNotPresent
  imagePullSecrets: [{name: registry}]
  resources: {limits: {cpu: "2", memory: 1Gi}}
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{key: edge, operator: Exists}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {sluice.dev/pool: everything}}
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]
  priorityClassName: system-cluster-critical
  podLabels: {team: edge}
  podAnnotations: {example.com/owner: edge}
  podSecurityContext: {runAsNonRoot: true}
  securityContext: {runAsUser: 1000}
  env: [{name: SLUICE_TRUSTED_HOPS, value: "1"}, {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
  maxKeys: 100000000
  drainTime: 59m60s
  profiling: true
  storage: {size: 10Gi, storageClassName: fast}
  trustedProxies: [203.0.113.0/24, "2001:db8::/32"]
  allowedClients:
    proxies: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: edge}}, podSelector: {}}]
    admin: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}, {ipBlock: {cidr: 10.0.0.0/28}}]
  teamSubjects: [{kind: Group, name: developers}, {kind: ServiceAccount, namespace: shop, name: default}]
  guests: [{namespace: edge}, {namespace: gateways, keySecret: keys}]
  gossipKeyRotation: "2026-11-26"
  tls:
    secretName: sluice-tls
    mode: Permissive
    clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: proxies}, {kind: Secret, name: gateways}]}
---
# The longest name of a pool with storage.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: a23456789-123456789-123456789-123456789-12}
spec: {storage: {size: 1000000, storageClassName: ""}}
---
# A pool without enforcers.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: paused}
spec: {replicas: 0}
---
# All fields for enforcers that you run yourself.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: theirs}
spec:
  serviceName: theirs
  teamSubjects: []
  allowedNamespaces: {from: Same}
  domains: [{name: shop, namespace: shop}]
  defaults: {mode: Shadow}
  tls: {secretName: sluice-tls}
