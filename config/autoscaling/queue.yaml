# A backend that grows with its queue. Each ready pod adds 8 slots, and requests wait their turn
# for one. KEDA (https://keda.sh) adds pods while requests wait.
# Prometheus must scrape the enforcers (config/monitoring), and callers must declare that they can
# wait: set maxWait of the Gateway in the EnforcerPool.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: search
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: search}
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["jwt['sub']"]
    inFlight: {requests: 8, perEndpointOf: {service: search}, timeout: 10m}
    wait: {upTo: 5s, requests: 500}
    overrides:
    - {key: ["gold-*"], weight: 3}
    - {key: [reindex], priority: Low, minimum: 2}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: search
  namespace: shop
spec:
  scaleTargetRef: {name: search}
  minReplicaCount: 2
  maxReplicaCount: 20 # one client can fill the queue, so this is also what a flood may cost
  triggers:
  - type: prometheus
    metricType: Value # grow while more requests than the threshold wait, however many pods there are
    metadata:
      serverAddress: http://prometheus-operated.monitoring.svc:9090
      query: sum(avg_over_time(sluice_queue_requests{namespace="shop", policy="search", limit="capacity"}[1m]))
      threshold: "8"
      ignoreNullValues: "false" # a missing metric is an error, not an empty queue
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # A queue says that pods are missing, but not how many. An empty one does not say that any is spare.
        scaleUp:
          policies: [{type: Percent, value: 50, periodSeconds: 60}]
        scaleDown:
          policies: [{type: Pods, value: 1, periodSeconds: 300}]
