# Makes kustomize replace the image of a pool too.
images:
- {kind: EnforcerPool, path: spec/image}
