# want: the kind of a subject is Group, User or ServiceAccount
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: default}
spec: {teamSubjects: [{kind: group, name: developers}]}
