# No image is published. `make deploy` builds the images, and applies this folder with their names.
# With kustomize, replace both images below by those of `make push`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- namespace.yaml
- ../crd
- ../rbac
- ../manager
- reviewers.yaml
patches:
- patch: |
    $patch: delete
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata: {name: sluice-reviewer}
images:
- {name: ghcr.io/sluice-dev/manager, newTag: latest}
- {name: ghcr.io/sluice-dev/enforcer, newTag: latest}
configurations:
- images.yaml
- subjects.yaml
