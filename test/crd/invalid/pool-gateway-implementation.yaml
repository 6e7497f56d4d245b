# want: supported values: "EnvoyGateway", "Istio", "Traefik"
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {gateways: [{namespace: edge, name: public, implementation: istio}]}
