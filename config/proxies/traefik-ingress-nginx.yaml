# Traefik 3.7 or newer asks Sluice before each request to an Ingress that its provider kubernetesIngressNGINX serves.
# Add the annotation to each Ingress, in place of that of ingress-nginx.yaml. Replace:
#   auth/shop          spec.domain of the RateLimitPolicy
#   shop.example, app  the host and the Service of your application
#
# This fails closed: while no enforcer answers, clients get 500.
#
# WARNING: do not use this file for an Ingress that has an auth-url, or with Traefik's globalAuthURL. It would replace that
# authentication. Do not use it while ingress-nginx still serves the Ingress: clients could forge their path there.
# See docs/proxies/traefik.md#ingresses-with-nginx-annotations.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: app
  annotations:
    # Traefik sends X-Forwarded-*. With the headers=x-original of ingress-nginx.yaml, limits by path would not apply.
    nginx.ingress.kubernetes.io/auth-url: http://sluice.sluice-system.svc.cluster.local:8080/v1/auth/shop?headers=x-forwarded&hops=1
spec:
  ingressClassName: nginx
  rules:
  - host: shop.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend: {service: {name: app, port: {number: 8080}}}
