# Values of Istio's chart "gateway", so that its pods have the module and the gossip keys. First apply
# config/guests/keys.yaml with the namespace istio-ingress. Replace:
#   image   what `make push-module` prints, see docs/install.md#images
labels: {sluice.dev/module: "true"}  # istio-module.yaml selects the pods by it
env: {ENVOY_DYNAMIC_MODULES_SEARCH_PATH: /modules}
initContainers:
- name: sluice
  image: REGISTRY/envoy-module:VERSION
  args: [/modules]
  volumeMounts: [{name: modules, mountPath: /modules}]
volumeMounts:
- {name: modules, mountPath: /modules, readOnly: true}
- {name: gossip-keys, mountPath: /etc/sluice/gossip, readOnly: true}
volumes:
- {name: modules, emptyDir: {}}
- {name: gossip-keys, secret: {secretName: sluice-gossip-keys}}
