package pool

import (
	"context"
	"fmt"
	"maps"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// autoscaler returns the autoscaler of a pool, or nil if it has none.
func (a *applier) autoscaler(ctx context.Context, pool *v1alpha1.EnforcerPool) (*autoscalingv2.HorizontalPodAutoscaler, error) {
	if !pool.BuiltByOperator() || pool.Spec.Autoscaling == nil {
		return nil, nil
	}
	h := &autoscalingv2.HorizontalPodAutoscaler{}
	err := a.client.Get(ctx, client.ObjectKey{Namespace: pool.Namespace, Name: workload.Name(pool)}, h)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the autoscaler: %w", err)
	}
	return h, nil
}

// scalingCondition is True if an autoscaler works. It is nil without an autoscaler, and before
// the autoscaler has tried to read its metrics. It skips them while it scales into its bounds.
func scalingCondition(h *autoscalingv2.HorizontalPodAutoscaler) *metav1.Condition {
	if h == nil || len(h.Status.Conditions) == 0 {
		return nil
	}
	c := &metav1.Condition{
		Type: v1alpha1.ConditionScaling, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonScaling,
		Message: "the autoscaler has a value for each of its metrics",
	}
	if problem := scalingProblem(h); problem != "" {
		c.Status = metav1.ConditionFalse
		c.Reason = v1alpha1.ReasonNotScaling
		c.Message = problem
	} else if len(h.Status.CurrentMetrics) < len(h.Spec.Metrics) {
		return nil
	}
	return c
}

// scalingProblem returns why an autoscaler does not work, or "" if it does.
//
// An autoscaler that misses some of its metrics still reports ScalingActive, but never scales
// down. The current value of a missing metric has no type.
func scalingProblem(h *autoscalingv2.HorizontalPodAutoscaler) string {
	for _, c := range h.Status.Conditions {
		if c.Status == corev1.ConditionFalse && (c.Type == autoscalingv2.AbleToScale || c.Type == autoscalingv2.ScalingActive) {
			return c.Reason + ": " + c.Message
		}
	}
	for i, current := range h.Status.CurrentMetrics {
		if current.Type != "" || i >= len(h.Spec.Metrics) {
			continue
		}
		if pods := h.Spec.Metrics[i].Pods; pods != nil {
			return "custom.metrics.k8s.io does not have the metric " + pods.Metric.Name + ", so the pool never scales down: install an adapter as in config/autoscaling, or remove autoscaling.targetCallsPerSecond"
		}
		return "metrics.k8s.io does not have the CPU usage of the pods, so the pool never scales down: install metrics-server"
	}
	return ""
}

// scalingChanges selects updates that change the spec, the labels or the problem of an
// autoscaler. Its measured values change every 15 seconds.
var scalingChanges = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	before := e.ObjectOld.(*autoscalingv2.HorizontalPodAutoscaler)
	now := e.ObjectNew.(*autoscalingv2.HorizontalPodAutoscaler)
	return !maps.Equal(before.Labels, now.Labels) || !equality.Semantic.DeepEqual(before.Spec, now.Spec) ||
		!equality.Semantic.DeepEqual(scalingCondition(before), scalingCondition(now))
}}
