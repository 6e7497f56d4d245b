# A backend that grows with its load. Each ready pod adds 8 slots, and requests wait their turn
# for one. KEDA (https://keda.sh) scales by running plus waiting requests, so it adds pods before the slots run out.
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
  minReplicaCount: 2 # not 0: without a ready pod, requests get 503 at once, and no queue forms
  maxReplicaCount: 20 # one client can fill the queue, so this is also what a flood may cost
  triggers:
  - type: prometheus
    metricType: AverageValue # the threshold is for each pod
    metadata:
      serverAddress: http://prometheus-operated.monitoring.svc:9090
      # Sum first, then average. Otherwise slots count twice for a minute after an enforcer is replaced.
      query: |
        avg_over_time((
          sum(sluice_limit_slots_in_use{namespace="shop", policy="search", limit="capacity"})
          + sum(sluice_queue_requests{namespace="shop", policy="search", limit="capacity"})
        )[1m:15s])
      threshold: "5.6" # 70 % of a pod's 8 slots; lower it by the part that you reserve for minimums
      ignoreNullValues: "false" # a missing metric is an error, not an idle backend
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # Even a small overload fills the queue, which then overstates how many pods are missing.
        scaleUp:
          policies: [{type: Percent, value: 50, periodSeconds: 60}]
