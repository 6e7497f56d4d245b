# Sluice for Flux and Argo CD: config/default and the pool "default". These tools report only the health
# of what they apply, so the pool has to come from Git. See docs/gitops.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../default
- pool.yaml
configurations:
- images.yaml
patches:
- target: {kind: Deployment, name: sluice-manager}
  patch: |
    # The manager would replace a missing pool with an open one that has no storage.
    - {op: test, path: /spec/template/spec/containers/0/args/2, value: --default-pool}
    - {op: remove, path: /spec/template/spec/containers/0/args/2}
    # By default, a manager that cannot start is reported only after ten minutes.
    - {op: add, path: /spec/progressDeadlineSeconds, value: 30}
