# Lets the manager copy the gossip keys of a pool into the namespace of its guests, such as Envoys with
# the module. Replace edge by this namespace. Then add it to the pool:
#
#   kubectl patch epool default -n sluice-system --type merge -p '{"spec": {"guests": [{"namespace": "edge"}]}}'
#
# Guests are trusted with all policies and counts of the pool: see docs/security.md.
apiVersion: v1
kind: Secret
metadata: {name: sluice-gossip-keys, namespace: edge}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sluice-gossip-keys, namespace: edge}
rules:
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [sluice-gossip-keys]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-gossip-keys, namespace: edge}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sluice-gossip-keys}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}
