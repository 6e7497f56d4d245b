package workload

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Container is the name of the container with the enforcer.
const Container = "enforcer"

const (
	journalVolume = "journal"
	journalFolder = "/var/lib/sluice"
	keyFolder     = "/etc/sluice/gossip"

	// defaultMaxKeys is the number of keys that an enforcer counts by default.
	defaultMaxKeys = 1_000_000
)

func (in Input) deployment() *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: in.meta(), Spec: appsv1.DeploymentSpec{
		Replicas: in.replicas(),
		Selector: in.podSelector(),
		// Replace an enforcer only after a new one is ready, which then has its counters. So a
		// rollout never has fewer enforcers than desired. A new one is not ready while an old one hands
		// its counts over, so with a surge of 1 there is one hand-over at a time.
		Strategy: appsv1.DeploymentStrategy{
			Type: appsv1.RollingUpdateDeploymentStrategyType,
			RollingUpdate: &appsv1.RollingUpdateDeployment{
				MaxUnavailable: new(intstr.FromInt32(0)), MaxSurge: new(intstr.FromInt32(1)),
			},
		},
		Template: in.podTemplate(),
	}}
}

func (in Input) podTemplate() corev1.PodTemplateSpec {
	spec := &in.Pool.Spec
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: labels.Merge(spec.PodLabels, podLabels(in.Pool)), Annotations: in.podAnnotations()},
		Spec:       in.pod(),
	}
}

func (in Input) pod() corev1.PodSpec {
	spec := &in.Pool.Spec
	return corev1.PodSpec{
		ServiceAccountName:            Name(in.Pool),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: new(in.gracePeriod()),
		SecurityContext:               in.podSecurityContext(),
		ImagePullSecrets:              spec.ImagePullSecrets,
		NodeSelector:                  spec.NodeSelector,
		Tolerations:                   spec.Tolerations,
		Affinity:                      in.affinity(),
		PriorityClassName:             spec.PriorityClassName,
		TopologySpreadConstraints:     in.topologySpread(),
		Containers:                    []corev1.Container{in.container()},
		Volumes: slices.Concat([]corev1.Volume{
			{Name: journalVolume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			{Name: "gossip-keys", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
				SecretName: KeySecret(in.Pool), DefaultMode: in.secretMode(),
			}}},
		}, in.tlsVolumes(), in.postgresVolumes()),
	}
}

func (in Input) container() corev1.Container {
	resources := in.resources()
	return corev1.Container{
		Name:            Container,
		Image:           in.EnforcerImage(),
		ImagePullPolicy: in.pullPolicy(),
		Args:            in.args(),
		Env: slices.Concat([]corev1.EnvVar{{
			Name: variableName, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}},
		}, actualMemoryLimit(), {Name: variableCheckpoints, Value: "true"}}, goRuntime(resources), in.drainVariables(), in.meshVariables(), in.Pool.Spec.Env, in.replacedVariables()),
		Ports: []corev1.ContainerPort{
			{Name: portRLS, ContainerPort: numberRLS, Protocol: corev1.ProtocolTCP},
			{Name: portHTTP, ContainerPort: numberHTTP, Protocol: corev1.ProtocolTCP},
			{Name: in.adminPort(), ContainerPort: numberAdmin, Protocol: corev1.ProtocolTCP},
			{Name: portGossip, ContainerPort: numberGossip, Protocol: corev1.ProtocolUDP},
			{Name: portGossipTCP, ContainerPort: numberGossip, Protocol: corev1.ProtocolTCP},
		},
		Resources: resources,
		// Liveness does not depend on the first document: a restart does not help against a slow
		// API server. It does help against an enforcer that hangs.
		LivenessProbe:  &corev1.Probe{ProbeHandler: in.get("/healthz"), PeriodSeconds: 10, FailureThreshold: 3},
		StartupProbe:   in.postgresStartupProbe(),
		ReadinessProbe: &corev1.Probe{ProbeHandler: in.get("/readyz"), PeriodSeconds: 1, FailureThreshold: 1},
		Lifecycle:      &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: preStopSeconds}}},
		// The status of the pool quotes the last lines if the enforcer does not start.
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		SecurityContext:          in.securityContext(),
		VolumeMounts: slices.Concat([]corev1.VolumeMount{
			{Name: journalVolume, MountPath: journalFolder},
			{Name: "gossip-keys", MountPath: keyFolder, ReadOnly: true},
		}, in.tlsMounts(), in.storageMounts(), in.postgresMounts()),
	}
}

func (in Input) get(path string) corev1.ProbeHandler {
	action := &corev1.HTTPGetAction{Path: path, Port: intstr.FromString(in.adminPort())}
	if in.Pool.Spec.TLS != nil {
		action.Scheme = corev1.URISchemeHTTPS // probes do not verify the certificate
	}
	return corev1.ProbeHandler{HTTPGet: action}
}

func (in Input) args() []string {
	args := []string{
		"--pool-namespace=" + in.Pool.Namespace,
		"--pool-name=" + in.Pool.Name,
		"--peers=kubernetes",
		"--journal=" + journalFolder,
		"--gossip-key-file=" + keyFolder + "/" + KeyFile,
	}
	if n := in.Pool.Spec.MaxKeys; n != nil {
		args = append(args, fmt.Sprintf("--max-keys=%d", *n))
	}
	if networks := in.Pool.Spec.TrustedProxies; networks != nil {
		args = append(args, "--trusted-proxies="+join(networks))
	}
	if status := in.Pool.Spec.UnavailableStatus; status != 0 {
		args = append(args, fmt.Sprintf("--unavailable-status=%d", status))
	}
	if log := in.Pool.Spec.DenialLog; log != nil {
		args = append(args, fmt.Sprintf("--denial-log=%d", log.LinesPerSecond))
	}
	if in.Pool.Spec.Profiling {
		args = append(args, "--profiling")
	}
	return slices.Concat(args, in.protectionArgs(), in.tlsArgs(), in.storageArgs(), in.postgresArgs(), in.tableArgs())
}

func join[T ~string](values []T) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = string(v)
	}
	return strings.Join(texts, ",")
}

// Memory for each of maxKeys, in bytes.
const (
	// recordBytes is what a usage record takes at the peak, with a cell of three enforcers and with the garbage beside it. See
	// make bench-clients. In a flood of new clients it takes twice as much for a few seconds.
	recordBytes = 260

	// counterBytes is the size of a counter without a record. An enforcer may have maxKeys of both.
	counterBytes = 80

	// storedBytes is the size of the stored count of a counter without a record.
	storedBytes = 150
)

// resources returns the resources in the spec of the pool. By default it computes the memory from the number of
// keys. The request covers their records. The limit covers both kinds of counters, and as much garbage.
// Tables add to both.
func (in Input) resources() corev1.ResourceRequirements {
	if r := in.Pool.Spec.Resources; r != nil {
		return *r
	}
	keys := int64(defaultMaxKeys)
	if n := in.Pool.Spec.MaxKeys; n != nil {
		keys = int64(*n)
	}
	perKey := int64(recordBytes + counterBytes)
	if in.Pool.Spec.Storage != nil {
		perKey += storedBytes
	}
	memory := func(baseMebibytes, perKey int64) resource.Quantity {
		const mebibyte = 1 << 20
		return *resource.NewQuantity((baseMebibytes+(perKey*keys+mebibyte-1)/mebibyte)*mebibyte, resource.BinarySI)
	}
	tables := in.tableMebibytes()
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: memory(64+tables, recordBytes)},
		Limits:   corev1.ResourceList{corev1.ResourceMemory: memory(256+tableCopies*tables, 2*perKey)},
	}
}
