# Lets the manager write hooks in each namespace that has a RoleBinding to this role: see
# config/gateways. A hook can change all that a proxy does, so do not bind it cluster-wide.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sluice-hook-writer}
rules:
- apiGroups: [gateway.envoyproxy.io]
  resources: [envoypatchpolicies]
  verbs: [get, create, patch, delete]
- apiGroups: [networking.istio.io]
  resources: [envoyfilters]
  verbs: [get, create, patch, delete]
- apiGroups: [traefik.io]
  resources: [middlewares]
  verbs: [get, create, patch, delete]
- apiGroups: [""]
  resources: [secrets]  # only for Traefik and a pool with TLS: Traefik reads the CA from a Secret beside the Middleware
  resourceNames: [sluice-hook-ca]
  verbs: [get, create, patch]
