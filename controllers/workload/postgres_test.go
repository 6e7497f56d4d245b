package workload

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestPostgresAddsFlagsAndItsSecret(t *testing.T) {
	spec := v1alpha1.EnforcerPoolSpec{Resources: &corev1.ResourceRequirements{}}
	want := Input{Pool: pool("default", spec)}.deployment()
	pod := &want.Spec.Template.Spec
	pod.TerminationGracePeriodSeconds = new(int64(340))
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "postgres", VolumeSource: corev1.VolumeSource{
		Secret: &corev1.SecretVolumeSource{SecretName: "db", DefaultMode: new(int32(0o440))},
	}})
	c := &pod.Containers[0]
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "postgres", MountPath: "/etc/sluice/postgres", ReadOnly: true})
	c.StartupProbe = &corev1.Probe{ProbeHandler: c.LivenessProbe.ProbeHandler, PeriodSeconds: 1, FailureThreshold: 180}
	c.Args = append(c.Args, "--postgres-url-file=/etc/sluice/postgres/uri", "--postgres-pool=eu", "--postgres-retention=9600h")

	in := Input{Pool: stored(spec), PostgresPoolName: "eu"} // the fields of volumes have no effect
	postgres := &v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "db", Key: "uri"}, Retention: "400d"}
	in.Pool.Spec.Storage.Postgres = postgres
	got, _ := in.workload().(*appsv1.Deployment)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("Deployment (-want +got):\n%s", diff)
	}

	postgres.Retention = "100h"
	postgres.ResetToJoin = true
	if args := in.args(); !slices.Contains(args, "--postgres-retention=100h") || !slices.Contains(args, "--postgres-reset-to-join") {
		t.Errorf("%v, want the retention and resetToJoin", args)
	}
}

func TestTablesAddFlagsAndMemory(t *testing.T) {
	without := Input{Pool: pool("default", v1alpha1.EnforcerPoolSpec{})}
	with := Input{Pool: pool("default", v1alpha1.EnforcerPoolSpec{Tables: []v1alpha1.TableBudget{{Namespace: "shop", MaxSize: "1Gi"}, {Namespace: "blog", MaxSize: "6Mi"}}})}
	if diff := cmp.Diff(append(without.args(), "--table-budget=shop=1Gi", "--table-budget=blog=6Mi"), with.args()); diff != "" {
		t.Errorf("flags (-want +got):\n%s", diff)
	}
	before, after := without.resources(), with.resources()
	request := after.Requests.Memory().Value() - before.Requests.Memory().Value()
	limit := after.Limits.Memory().Value() - before.Limits.Memory().Value()
	if request != 1030<<20 || limit != 3*1030<<20 {
		t.Errorf("the request grows by %d bytes, and the limit by %d", request, limit)
	}
}
