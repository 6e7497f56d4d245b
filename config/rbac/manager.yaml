# In all namespaces, the manager reads policies and writes their status. It does the same for
# pools, to say that they belong in its namespace. Its other objects are there, apart from hooks.
apiVersion: v1
kind: ServiceAccount
metadata: {name: sluice-manager, namespace: sluice-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sluice-manager}
rules:
- apiGroups: [sluice.dev]
  resources: [ratelimitpolicies, enforcerpools]
  verbs: [get, list, watch]
- apiGroups: [sluice.dev]
  resources: [ratelimitpolicies/status, enforcerpools/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [namespaces]  # their labels, for spec.allowedNamespaces of pools, and the IDs that OpenShift assigns
  verbs: [get, list, watch]
# For the warning CrowdedNode of pools. All else works without it.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
# For inFlight.perEndpointOf of policies. All else works without it.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
# For spec.gateways of pools and spec.targetRefs of policies. All else works without these.
- apiGroups: [gateway.networking.k8s.io]
  resources: [gatewayclasses, gateways, listenersets, httproutes, grpcroutes]
  verbs: [get, list, watch]
- apiGroups: [gateway.envoyproxy.io]
  resources: [envoypatchpolicies, envoyproxies, securitypolicies, clienttrafficpolicies, envoyextensionpolicies, httproutefilters]
  verbs: [list, watch]
- apiGroups: [networking.istio.io]
  resources: [envoyfilters]
  verbs: [list, watch]
- apiGroups: [security.istio.io]
  resources: [requestauthentications]
  verbs: [list, watch]
- apiGroups: [traefik.io]
  resources: [middlewares]
  verbs: [list, watch]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [sluice-reviewer-pools]  # see config/default/reviewers.yaml
  verbs: [get, update]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-manager}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sluice-manager, namespace: sluice-system}
rules:
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  verbs: [create]  # --default-pool
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  resourceNames: [default]
  verbs: [patch]  # --default-pool-spec
- apiGroups: [sluice.dev]
  resources: [enforcerpools/finalizers]  # lets an owner reference block the pool's deletion
  verbs: [update]
# Kubernetes lets the manager grant only permissions that it has itself. The roles of
# enforcers need get, list and watch on these two resources.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
# The objects of a pool.
- apiGroups: [""]
  resources: [services, serviceaccounts]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [pods]  # the reason why a pod is not ready
  verbs: [list, watch]
- apiGroups: [""]
  resources: [persistentvolumeclaims]  # replace claims that never got a volume
  verbs: [list, delete]
- apiGroups: [apps]
  resources: [deployments, statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [pods/proxy]  # only to grant it to users, for the admin ports
  verbs: [get, create, update]
- apiGroups: [""]
  resources: [serviceaccounts/token]  # to read the state of protected enforcers
  resourceNames: [sluice-observer]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]  # gossip keys and usage: create and update, never delete; spec.tls: read
  verbs: [get, list, watch, create, update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]  # leader election; RBAC cannot limit create to a name
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [sluice-manager]
  verbs: [get, update]
- apiGroups: [""]
  resources: [events]  # leader election
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-manager, namespace: sluice-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sluice-manager}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}
---
# Enforcers of protected pools ask the API server whose a token is, and what its user may
# do. Neither question changes anything. Each pool has its own ServiceAccount, so the binding names
# all ServiceAccounts of this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sluice-reviewer}
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-reviewer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-reviewer}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts:sluice-system"}
