# Lets the manager write hooks in one namespace. Replace edge by the namespace of a Gateway or, for
# Traefik, by that of its routes. Then add the Gateway to the pool:
#
#   kubectl patch epool default -n sluice-system --type merge -p '{"spec": {"gateways": [{"namespace": "edge", "name": "public"}]}}'
#
# The manager can then configure the proxies of this namespace: see docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sluice-hook-writer, namespace: edge}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sluice-hook-writer}
subjects:
- {kind: ServiceAccount, name: sluice-manager, namespace: sluice-system}
