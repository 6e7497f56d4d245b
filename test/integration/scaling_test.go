package integration

import (
	"fmt"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestAnAutoscalerThatCannotScaleIsReported(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Autoscaling: &v1alpha1.Autoscaling{MaxReplicas: 9, TargetCallsPerSecond: new(int32(20_000))}})
	setActive := func(active corev1.ConditionStatus, reason, message string) {
		h := &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-enforcers"}}
		wait.For(w, "the status of the autoscaler is written", func() error {
			if err := w.client.Get(w.Context(), client.ObjectKeyFromObject(h), h); err != nil { // the manager may not have created it yet
				return err
			}
			h.Status.Conditions = []autoscalingv2.HorizontalPodAutoscalerCondition{{Type: autoscalingv2.ScalingActive, Status: active, Reason: reason, Message: message}}
			h.Status.CurrentMetrics = []autoscalingv2.MetricStatus{{Type: autoscalingv2.ResourceMetricSourceType}, {Type: autoscalingv2.PodsMetricSourceType}}
			return w.client.Status().Update(w.Context(), h)
		})
	}
	setActive(corev1.ConditionFalse, "FailedGetPodsMetric", "no metrics returned")
	w.awaitPool(pool, v1alpha1.ConditionScaling, isFalse, "NotScaling: FailedGetPodsMetric: no metrics returned")
	setActive(corev1.ConditionTrue, "ValidMetricFound", "it computed a number")
	w.awaitPool(pool, v1alpha1.ConditionScaling, isTrue, "Scaling: the autoscaler has a value for each of its metrics")
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Autoscaling = nil })
	wait.For(w, "the condition Scaling is removed", func() error {
		w.read(pool)
		if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionScaling); c != nil {
			return fmt.Errorf("%v", c)
		}
		return nil
	})
}

// TestAPoolIsScaledLikeADeployment scales a pool without spec.replicas. Writing a scale works at once,
// as kubectl scale does. Autoscalers read it first, and that fails until there is a first value.
func TestAPoolIsScaledLikeADeployment(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	read := func() (*autoscalingv1.Scale, error) {
		scale := &autoscalingv1.Scale{}
		return scale, w.client.SubResource("scale").Get(w.Context(), pool, scale)
	}
	if _, err := read(); err == nil || !strings.Contains(err.Error(), `the spec replicas field ".spec.replicas" does not exist`) {
		t.Errorf("an autoscaler gets %v, and the description of spec.replicas quotes another error", err)
	}
	w.kubectl("scale", "epool", pool.Name, "-n", w.operator, "--replicas=6")
	wait.For(w, "the Deployment has six replicas", func() error { return w.hasReplicas(6) })
	wait.For(w, "an autoscaler changes the scale", func() error { // the manager writes the status meanwhile
		scale, err := read()
		if err != nil {
			return err
		}
		scale.Spec.Replicas = 7
		return w.client.SubResource("scale").Update(w.Context(), pool, client.WithSubResourceBody(scale))
	})
	wait.For(w, "the Deployment has seven replicas", func() error { return w.hasReplicas(7) })
}
