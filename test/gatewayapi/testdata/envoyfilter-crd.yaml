# Stands in for Istio's CRD. The tests of hack/schemas check the manager's EnvoyFilter against Istio's types.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: envoyfilters.networking.istio.io}
spec:
  group: networking.istio.io
  scope: Namespaced
  names: {plural: envoyfilters, kind: EnvoyFilter}
  versions:
  - name: v1alpha3
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
