apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: restricted}
spec:
  protection: Restricted
  tls: {secretName: sluice-tls, clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: proxies}]}}
  callers:
  - {serviceAccount: {namespace: edge, name: envoy}, namespaces: ["*"]}
  - {certificateName: "spiffe://example.org/ns/edge/sa/nginx", namespaces: [shop, blog]}
