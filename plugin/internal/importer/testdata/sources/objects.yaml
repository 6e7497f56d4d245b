apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: app
  annotations:
    nginx.ingress.kubernetes.io/limit-rps: "5"
    nginx.ingress.kubernetes.io/limit-whitelist: 10.0.0.0/8, 192.0.2.1
    nginx.ingress.kubernetes.io/limit-rate: "100"
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: app, namespace: edge}
spec:
  rateLimit: {average: 100, period: 60, burst: 50, sourceCriterion: {requestHeaderName: X-User}}
---
http:
  middlewares:
    slow: {rateLimit: {average: 6, period: 1.5s, sourceCriterion: {ipStrategy: {depth: 2, ipv6Subnet: 64}}}}
    misspelt: {rateLimit: {avarage: 6}}
