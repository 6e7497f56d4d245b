# want: write a DNS name such as gateway.example.org, or a URI such as spiffe://example.org/gateway, without wildcards
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {callers: [{certificateName: '*.example.org', namespaces: [shop]}]}
