# want: serviceName means that you run the enforcers yourself, so only allowedNamespaces, domains, gateways, protection, teamSubjects, defaults, denialLog and tls.secretName may stand beside it
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: invalid}
spec: {serviceName: theirs, storage: {}}
