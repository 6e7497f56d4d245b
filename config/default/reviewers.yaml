# These two replace the binding sluice-reviewer, because kustomize cannot change the namespace in the
# name of its group. The manager writes that group into the first one.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-reviewer-pools}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-reviewer}
---
# The manager may grant only what it has itself, and the default pool should not have to wait for it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sluice-reviewer-default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-reviewer}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}
- {kind: ServiceAccount, name: default-enforcers, namespace: sluice-system}
