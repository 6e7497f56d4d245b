# What all seeds share: two namespaces in which the manager may write hooks, each with the application.
apiVersion: v1
kind: Namespace
metadata: {name: team}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects: [{kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: team}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects: [{kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: app, namespace: shop}
spec: {endpoints: [{ip: {address: BACKEND, port: 24100}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: app, namespace: team}
spec: {endpoints: [{ip: {address: BACKEND, port: 24100}}]}
---
# With these parameters, the script gets the Deployment of a merged class. Seeds have their own.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: merged, namespace: envoy-gateway-system}
spec: {mergeGateways: true}
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default, namespace: sluice-system}
spec:
  gateways: [{namespace: shop, name: edge}]
