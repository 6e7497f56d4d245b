apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- budget.yaml
- calendar.yaml
- capacity.yaml
- envoy.yaml
- exact.yaml
- fair-share.yaml
- first-burst.yaml
- global.yaml
- in-flight.yaml
- local.yaml
- overrides.yaml
- per-client.yaml
- per-route.yaml
- shadow.yaml
- sliding.yaml
