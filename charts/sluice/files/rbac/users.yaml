# Users who may view or edit a namespace may also view or edit its policies. Kubernetes adds
# these roles to its roles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-policy-viewer
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
- apiGroups: [sluice.dev]
  resources: [ratelimitpolicies]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-policy-editor
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [sluice.dev]
  resources: [ratelimitpolicies]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
# The same for pools. Only pools in the operator's namespace have an effect, so the admins of
# that namespace manage them. A pool's spec.allowedNamespaces selects whose policies may use it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-pool-viewer
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-pool-editor
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
- apiGroups: [sluice.dev]
  resources: [enforcerpools/scale]
  verbs: [get, update, patch]
---
# This role allows the commands of kubectl sluice, except keys reset, backup and restore:
#   kubectl create rolebinding -n sluice-system observers --role sluice-observer --group GROUP
# It shows the policies of all namespaces. It also allows GET and POST at every port of the
# pods in this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sluice-observer, namespace: sluice-system}
rules:
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  verbs: [get, list]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
- apiGroups: [""]
  resources: [pods/proxy]
  verbs: [get, create]
---
# This role, with the one above, also allows kubectl sluice keys reset, which resets a client's
# quota, and backup and restore. A backup reveals the secret that the pool hashes keys with.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sluice-key-resetter, namespace: sluice-system}
rules:
- apiGroups: [""]
  resources: [pods/proxy]
  verbs: [update]
