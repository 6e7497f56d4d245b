package workload

import (
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

const (
	postgresVolume = "postgres"
	postgresFolder = "/etc/sluice/postgres"

	// lastWriteSeconds is the additional time that a stopping enforcer gets for its database: up to 5 s for its
	// records, and as long for its other counts.
	lastWriteSeconds = 10
)

// postgresStartupProbe holds the liveness probe back, because an enforcer opens its ports only when it has read its
// records. It does that for at most two minutes. The result is nil without a database.
func (in Input) postgresStartupProbe() *corev1.Probe {
	if in.Pool.Postgres() == nil {
		return nil
	}
	return &corev1.Probe{ProbeHandler: in.get("/healthz"), PeriodSeconds: 1, FailureThreshold: 180}
}

// postgresArgs returns the flags for the database. They name the file that postgresVolumes mounts, and never
// contain the connection string.
func (in Input) postgresArgs() []string {
	postgres := in.Pool.Postgres()
	if postgres == nil {
		return nil
	}
	args := []string{
		"--postgres-url-file=" + postgresFolder + "/" + postgres.SecretRef.Key,
		"--postgres-pool=" + in.PostgresPoolName,
		"--postgres-retention=" + inHours(postgres.Retention),
	}
	if postgres.ResetToJoin {
		args = append(args, "--postgres-reset-to-join")
	}
	return args
}

// inHours converts a number of days, such as 3d, to hours. It returns other durations unchanged.
func inHours(duration string) string {
	days, err := strconv.Atoi(strings.TrimSuffix(duration, "d"))
	if err != nil {
		return duration
	}
	return fmt.Sprintf("%dh", 24*days)
}

// postgresVolumes returns a volume with all keys of the Secret, because enforcers also use the
// certificates in it. The kubelet updates the files when the Secret changes.
func (in Input) postgresVolumes() []corev1.Volume {
	postgres := in.Pool.Postgres()
	if postgres == nil {
		return nil
	}
	return []corev1.Volume{{Name: postgresVolume, VolumeSource: corev1.VolumeSource{
		Secret: &corev1.SecretVolumeSource{SecretName: postgres.SecretRef.Name, DefaultMode: in.secretMode()},
	}}}
}

func (in Input) postgresMounts() []corev1.VolumeMount {
	if in.Pool.Postgres() == nil {
		return nil
	}
	return []corev1.VolumeMount{{Name: postgresVolume, MountPath: postgresFolder, ReadOnly: true}}
}
