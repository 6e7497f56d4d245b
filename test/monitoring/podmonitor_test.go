// Package monitoring checks that Prometheus finds the pods of Sluice.
package monitoring

import (
	"os"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

func TestThePodMonitorScrapesOnePortOfEachPod(t *testing.T) {
	var monitor struct {
		Spec struct {
			Selector            metav1.LabelSelector
			PodMetricsEndpoints []struct{ Port, Scheme string }
		}
	}
	parse(t, "../../config/monitoring/podmonitor.yaml", &monitor)
	selector, err := metav1.LabelSelectorAsSelector(&monitor.Spec.Selector)
	if err != nil {
		t.Fatal(err)
	}
	manager := &appsv1.Deployment{}
	parse(t, "../../config/manager/deployment.yaml", manager)
	for name, tc := range map[string]struct {
		pods   *appsv1.Deployment
		scheme string
	}{
		"manager":           {manager, ""},
		"enforcer":          {enforcers(t, nil), ""},
		"enforcer with TLS": {enforcers(t, &v1alpha1.TLS{SecretName: "certificate"}), "https"},
	} {
		template := tc.pods.Spec.Template
		if !selector.Matches(labels.Set(template.Labels)) {
			t.Errorf("%s: the selector %s does not match the labels %v", name, selector, template.Labels)
		}
		var schemes []string
		for _, port := range template.Spec.Containers[0].Ports {
			for _, e := range monitor.Spec.PodMetricsEndpoints {
				if e.Port == port.Name {
					schemes = append(schemes, e.Scheme)
				}
			}
		}
		if !slices.Equal(schemes, []string{tc.scheme}) {
			t.Errorf("%s: Prometheus scrapes it with the schemes %q, want %q once", name, schemes, tc.scheme)
		}
	}
}

// enforcers returns the Deployment of a pool.
func enforcers(t *testing.T, tls *v1alpha1.TLS) *appsv1.Deployment {
	t.Helper()
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{TLS: tls}}
	pool.Name = v1alpha1.DefaultPool
	pool.Namespace = "sluice-system"
	objects, _ := workload.Objects(workload.Input{Pool: pool, Image: "enforcer"})
	for _, o := range objects {
		if d, ok := o.(*appsv1.Deployment); ok {
			return d
		}
	}
	t.Fatal("the pool has no Deployment")
	return nil
}

func parse(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil {
		err = yaml.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}
