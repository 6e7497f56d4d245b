# What a platform team applies once. Listeners share ports, and HTTP/3 adds a third listener to Envoy.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  allowedListeners: {namespaces: {from: Same}}
  listeners:
  - {name: http, protocol: HTTP, port: 80}
  - {name: blog, protocol: HTTP, port: 80, hostname: blog.example}
  - {name: broken, protocol: HTTPS, port: 443, hostname: broken.example, tls: {certificateRefs: [{name: missing}]}}
  - {name: a, protocol: HTTPS, port: 443, hostname: a.example, tls: {certificateRefs: [{name: certificate}]}}
  - {name: b, protocol: HTTPS, port: 443, hostname: b.example, tls: {certificateRefs: [{name: certificate}]}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: edge, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {customHeader: {name: x-client-ip}}
  http3: {}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects: [{kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}]
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default, namespace: sluice-system}
spec:
  gateways: [{namespace: shop, name: edge, trustedHops: 1}]
