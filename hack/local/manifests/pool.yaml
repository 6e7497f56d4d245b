# With serviceName, the operator runs no enforcers for this pool. Here they are processes.
# They listen only on loopback. The pool is Open, so that a browser shows their console without a token.
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default, namespace: sluice-system}
spec: {serviceName: default-enforcers, protection: Open}
