package workload

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
)

// enforcerUser is the user and the group of enforcers without spec.podSecurityContext.
const enforcerUser int64 = 65532

// podSecurityContext returns that of the pool. It fills in what the Pod Security level "restricted"
// requires, so that a pool that only changes the user is still admitted.
func (in Input) podSecurityContext() *corev1.PodSecurityContext {
	ids := &corev1.PodSecurityContext{RunAsUser: new(enforcerUser), RunAsGroup: new(enforcerUser), FSGroup: new(enforcerUser)}
	if in.AssignedGroup != nil {
		ids = &corev1.PodSecurityContext{FSGroup: in.AssignedGroup}
	}
	s := cmp.Or(in.Pool.Spec.PodSecurityContext.DeepCopy(), ids)
	s.RunAsNonRoot = cmp.Or(s.RunAsNonRoot, new(true))
	s.SeccompProfile = cmp.Or(s.SeccompProfile, &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault})
	return s
}

// securityContext does the same for the container.
func (in Input) securityContext() *corev1.SecurityContext {
	s := cmp.Or(in.Pool.Spec.SecurityContext.DeepCopy(), &corev1.SecurityContext{})
	s.AllowPrivilegeEscalation = cmp.Or(s.AllowPrivilegeEscalation, new(false))
	s.ReadOnlyRootFilesystem = cmp.Or(s.ReadOnlyRootFilesystem, new(true))
	s.Capabilities = cmp.Or(s.Capabilities, &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}})
	return s
}

// secretMode returns the file mode of mounted keys. Without an fsGroup, their owner and group are
// root, so the enforcer can read them only if every user in its container can.
func (in Input) secretMode() *int32 {
	if in.podSecurityContext().FSGroup == nil {
		return new(int32(0o444))
	}
	return new(int32(0o440))
}
