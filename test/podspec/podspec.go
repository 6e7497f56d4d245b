// Package podspec tells what the manager gives the pod of an enforcer, so that a process can run in the same way.
package podspec

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// Defaults are the settings of a pod whose pool has no spec.resources.
type Defaults struct {
	Env         []string // for the Go runtime, as NAME=VALUE
	MemoryLimit float64  // bytes
}

// DefaultsFor returns the Defaults for a maxKeys, with or without storage.
func DefaultsFor(maxKeys int32, storage bool) Defaults {
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{MaxKeys: &maxKeys}}
	if storage {
		pool.Spec.Storage = &v1alpha1.Storage{}
	}
	c := container(pool)
	d := Defaults{MemoryLimit: c.Resources.Limits.Memory().AsApproximateFloat64()}
	for _, variable := range c.Env {
		if strings.HasPrefix(variable.Name, "GO") { // the others need a pod
			d.Env = append(d.Env, variable.Name+"="+variable.Value)
		}
	}
	return d
}

func container(pool *v1alpha1.EnforcerPool) corev1.Container {
	wanted, _ := workload.Objects(workload.Input{Pool: pool})
	for _, object := range wanted {
		switch w := object.(type) {
		case *appsv1.Deployment:
			return w.Spec.Template.Spec.Containers[0]
		case *appsv1.StatefulSet:
			return w.Spec.Template.Spec.Containers[0]
		}
	}
	panic("a pool has no workload")
}
