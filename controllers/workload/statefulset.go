package workload

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	countsVolume = "counts"
	countsFolder = "/var/lib/sluice-counts"
)

// statefulSet returns the workload of a pool with volumes. Its selector, claims, serviceName and
// podManagementPolicy must not change in later releases, because those of a StatefulSet cannot.
func (in Input) statefulSet() *appsv1.StatefulSet {
	storage := in.Pool.Spec.Storage
	return &appsv1.StatefulSet{ObjectMeta: in.meta(), Spec: appsv1.StatefulSetSpec{
		Replicas:    in.replicas(),
		Selector:    in.podSelector(),
		ServiceName: Name(in.Pool),
		// Otherwise one pod that does not start keeps all later ones from starting.
		PodManagementPolicy: appsv1.ParallelPodManagement,
		UpdateStrategy:      in.updateStrategy(),
		PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenDeleted: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
			WhenScaled:  appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
		},
		Template: in.podTemplate(),
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{
			ObjectMeta: metav1.ObjectMeta{Name: countsVolume},
			Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				StorageClassName: storage.StorageClassName,
				Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: storage.Size}},
			},
		}},
	}}
}

func (in Input) updateStrategy() (s appsv1.StatefulSetUpdateStrategy) {
	if in.Partition != nil {
		s.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: in.Partition}
	}
	return s
}

// storageArgs returns the flag for the folder that storageMounts mounts.
func (in Input) storageArgs() (args []string) {
	if in.Pool.HasVolumes() {
		args = append(args, "--storage="+countsFolder)
	}
	if s := in.Pool.Spec.Storage; s != nil && s.KeepCounts != "" {
		args = append(args, "--keep-counts="+string(s.KeepCounts))
	}
	return args
}

func (in Input) storageMounts() []corev1.VolumeMount {
	if !in.Pool.HasVolumes() {
		return nil
	}
	return []corev1.VolumeMount{{Name: countsVolume, MountPath: countsFolder}}
}
