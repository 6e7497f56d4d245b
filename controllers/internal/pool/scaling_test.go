package pool

import (
	"testing"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func condition(kind autoscalingv2.HorizontalPodAutoscalerConditionType, status corev1.ConditionStatus, reason, message string) autoscalingv2.HorizontalPodAutoscalerCondition {
	return autoscalingv2.HorizontalPodAutoscalerCondition{Type: kind, Status: status, Reason: reason, Message: message}
}

// autoscaler returns an autoscaler for CPU usage and calls.
func autoscaler(current []autoscalingv2.MetricStatus, conditions ...autoscalingv2.HorizontalPodAutoscalerCondition) *autoscalingv2.HorizontalPodAutoscaler {
	return &autoscalingv2.HorizontalPodAutoscaler{
		Spec: autoscalingv2.HorizontalPodAutoscalerSpec{Metrics: []autoscalingv2.MetricSpec{
			{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{Name: "cpu"}},
			{Type: autoscalingv2.PodsMetricSourceType, Pods: &autoscalingv2.PodsMetricSource{Metric: autoscalingv2.MetricIdentifier{Name: "calls"}}},
		}},
		Status: autoscalingv2.HorizontalPodAutoscalerStatus{Conditions: conditions, CurrentMetrics: current},
	}
}

func TestScalingCondition(t *testing.T) {
	cpu := autoscalingv2.MetricStatus{Type: autoscalingv2.ResourceMetricSourceType}
	calls := autoscalingv2.MetricStatus{Type: autoscalingv2.PodsMetricSourceType}
	missing := autoscalingv2.MetricStatus{}
	able := condition(autoscalingv2.AbleToScale, corev1.ConditionTrue, "ReadyForNewScale", "it can")
	active := condition(autoscalingv2.ScalingActive, corev1.ConditionTrue, "ValidMetricFound", "it does")
	unlimited := condition(autoscalingv2.ScalingLimited, corev1.ConditionFalse, "DesiredWithinRange", "it is")
	for name, tc := range map[string]struct {
		autoscaler *autoscalingv2.HorizontalPodAutoscaler
		want       string // "": no condition
	}{
		"no autoscaler":      {nil, ""},
		"not run yet":        {autoscaler(nil), ""},
		"works":              {autoscaler([]autoscalingv2.MetricStatus{cpu, calls}, able, active, unlimited), "True Scaling: the autoscaler has a value for each of its metrics"},
		"no current metrics": {autoscaler(nil, able), ""},
		"a new metric":       {autoscaler([]autoscalingv2.MetricStatus{cpu}, able, active), ""},
		"all metrics missing": {
			autoscaler([]autoscalingv2.MetricStatus{missing, missing}, able, condition(autoscalingv2.ScalingActive, corev1.ConditionFalse, "FailedGetResourceMetric", "no metrics returned")),
			"False NotScaling: FailedGetResourceMetric: no metrics returned",
		},
		"not allowed to scale": {
			autoscaler(nil, condition(autoscalingv2.AbleToScale, corev1.ConditionFalse, "FailedGetScale", "forbidden")),
			"False NotScaling: FailedGetScale: forbidden",
		},
		"no adapter": {
			autoscaler([]autoscalingv2.MetricStatus{cpu, missing}, able, active),
			"False NotScaling: custom.metrics.k8s.io does not have the metric calls, so the pool never scales down: install an adapter as in config/autoscaling, or remove autoscaling.targetCallsPerSecond",
		},
		"no metrics server": {
			autoscaler([]autoscalingv2.MetricStatus{missing, calls}, able, active),
			"False NotScaling: metrics.k8s.io does not have the CPU usage of the pods, so the pool never scales down: install metrics-server",
		},
	} {
		_, s := poolStatusOf(poolFacts{workload: deployment(3, 3, 3), autoscaler: tc.autoscaler})
		got := ""
		if scalingCondition(tc.autoscaler) != nil {
			got = fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionScaling)
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
		if ready := fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionReady); ready != "True Ready: 3 of 3 enforcers run the published document" {
			t.Errorf("%s: the pool is %s", name, ready)
		}
	}
}

// An autoscaler writes its measured values every 15 seconds. They must not start a pass.
func TestScalingChangesIgnoreMeasuredValues(t *testing.T) {
	active := condition(autoscalingv2.ScalingActive, corev1.ConditionTrue, "ValidMetricFound", "it does")
	before := autoscaler([]autoscalingv2.MetricStatus{{Type: autoscalingv2.ResourceMetricSourceType}, {Type: autoscalingv2.PodsMetricSourceType}}, active)
	for name, tc := range map[string]struct {
		change func(*autoscalingv2.HorizontalPodAutoscaler)
		want   bool
	}{
		"a measured value": {func(h *autoscalingv2.HorizontalPodAutoscaler) {
			h.Status.CurrentMetrics[0].Resource = &autoscalingv2.ResourceMetricStatus{Name: "cpu"}
			h.Status.LastScaleTime = &metav1.Time{Time: fixture.Day}
		}, false},
		"a problem": {func(h *autoscalingv2.HorizontalPodAutoscaler) { h.Status.Conditions[0].Status = corev1.ConditionFalse }, true},
		"a spec":    {func(h *autoscalingv2.HorizontalPodAutoscaler) { h.Spec.MaxReplicas = 4 }, true},
		"a label":   {func(h *autoscalingv2.HorizontalPodAutoscaler) { h.Labels = map[string]string{"a": "b"} }, true},
	} {
		now := before.DeepCopy()
		tc.change(now)
		if got := scalingChanges.Update(event.UpdateEvent{ObjectOld: before, ObjectNew: now}); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
