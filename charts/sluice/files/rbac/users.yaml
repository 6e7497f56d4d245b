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
# In a protected pool, this role lets a ServiceAccount reset the clients of its own namespace, and no others:
#   kubectl create rolebinding -n NAMESPACE support --clusterrole sluice-namespace-resetter --serviceaccount NAMESPACE:support
# Kubernetes adds it to the role admin, so that the admins of a namespace may bind it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-namespace-resetter
  labels: {rbac.authorization.k8s.io/aggregate-to-admin: "true"}
rules:
- apiGroups: [sluice.dev]
  resources: [ratelimitpolicies/counts]
  verbs: [update]
---
# The roles to view and edit pools. Only pools in the operator's namespace have an effect, so the admins of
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
# This role allows the commands of kubectl sluice, except keys reset, backup and restore. It shows the
# policies of all namespaces, and changes nothing:
#   kubectl create rolebinding -n sluice-system observers --role sluice-observer --group GROUP
# The manager lets the subjects of such bindings reach the admin ports of the enforcers, and no other
# port. It does so in the Role POOL-enforcers-observers.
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
  resources: [serviceaccounts/token]
  resourceNames: [sluice-observer]
  verbs: [create]
---
# This role allows the same, and also kubectl sluice keys reset, which resets a client's quota, and
# backup and restore. A backup reveals the secret that the pool hashes keys with.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sluice-key-resetter, namespace: sluice-system}
rules:
- apiGroups: [sluice.dev]
  resources: [enforcerpools]
  verbs: [get, list]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
- apiGroups: [""]
  resources: [serviceaccounts/token]
  resourceNames: [sluice-observer, sluice-key-resetter]
  verbs: [create]
- apiGroups: [""]
  resources: [pods/proxy]
  verbs: [update]
---
# A protected pool takes a token of one of these ServiceAccounts as proof of the Role with the same name.
# No pod runs as them. Give them no other permissions, because the users of the Roles would get these too.
apiVersion: v1
kind: ServiceAccount
metadata: {name: sluice-observer, namespace: sluice-system}
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: sluice-key-resetter, namespace: sluice-system}
automountServiceAccountToken: false
---
# These are paths of the admin port. Bind the two ClusterRoles also to programs that call that port
# themselves: see docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sluice-admin-port-reader}
rules:
- nonResourceURLs: [/v1/state, /v1/requests, /v1/shares, /v1/stored, /v1/figures, /v1/records]
  verbs: [get]
- nonResourceURLs: [/v1/explain, /v1/try, /v1/keys]
  verbs: [post]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sluice-admin-port-writer}
rules:
- nonResourceURLs: [/v1/keys, /v1/records, /v1/records/export, /v1/records/seed]
  verbs: [put]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-admin-port-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-admin-port-reader}
subjects:
- {kind: ServiceAccount, name: sluice-observer, namespace: sluice-system}
- {kind: ServiceAccount, name: sluice-key-resetter, namespace: sluice-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-admin-port-writer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-admin-port-writer}
subjects:
- {kind: ServiceAccount, name: sluice-key-resetter, namespace: sluice-system}
