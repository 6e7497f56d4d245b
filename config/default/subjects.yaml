# With another `namespace`, makes kustomize also move the subjects whose ServiceAccount the
# manager creates.
nameReference:
- kind: Namespace
  version: v1
  fieldSpecs:
  - {kind: ClusterRoleBinding, path: subjects/namespace}
