package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

func TestACrowdedNode(t *testing.T) {
	tainted := corev1.NodeSpec{Taints: []corev1.Taint{{Key: "control-plane", Effect: corev1.TaintEffectNoSchedule}}}
	for name, c := range map[string]struct {
		places string          // the node of each enforcer
		spare  corev1.NodeSpec // of node c
		pod    corev1.PodSpec
		want   string
	}{
		"spread":        {places: "abc"},
		"one enforcer":  {places: "a"},
		"half":          {places: "aabb"},
		"after drains":  {places: "abb", want: "although node c could take one: if it has room, run kubectl delete pod -n system pod-1"},
		"cordoned":      {places: "abb", spare: corev1.NodeSpec{Unschedulable: true}},
		"tainted":       {places: "abb", spare: tainted},
		"tolerated":     {places: "abb", spare: tainted, pod: corev1.PodSpec{Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}, want: "node c could"},
		"not selected":  {places: "abb", pod: corev1.PodSpec{NodeSelector: map[string]string{"disk": "ssd"}}},
		"uneven on two": {places: "abbb", spare: tainted, want: "node a could"},
	} {
		named := func(name string, spec corev1.NodeSpec) *corev1.Node {
			return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}
		}
		nodes := fake.NewClientBuilder().WithObjects(named("a", corev1.NodeSpec{}), named("b", corev1.NodeSpec{}), named("c", c.spare)).Build()
		n := int32(len(c.places))
		s := &poolScope{pool: &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: "system"}}, memory: &poolMemory{}}
		s.facts.workload = &workloadState{object: &appsv1.Deployment{}, pods: &c.pod, desired: n, replicas: n, ready: n, updated: n, observed: true}
		for i, node := range c.places {
			s.facts.Enforcers = append(s.facts.Enforcers, observe.Enforcer{Name: fmt.Sprint("pod-", i), Node: string(node)})
		}
		r := &poolReconciler{applier: &applier{live: nodes}, now: time.Now}
		r.checkCrowding(t.Context(), s)
		if got := s.facts.crowding; (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: the warning is %q, want %q", name, got, c.want)
		}
	}
}
