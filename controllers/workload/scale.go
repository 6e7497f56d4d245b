package workload

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// initialReplicas is the number of enforcers in a new pool without spec.replicas. Of three, one
// can fail and the others are still a majority.
const initialReplicas = 3

// replicas returns the number of replicas in the spec of the pool. Without one it is nil, except
// in a new Deployment or StatefulSet: an autoscaler or a user scales the pool.
func (in Input) replicas() *int32 {
	spec := &in.Pool.Spec
	switch {
	case spec.Replicas != nil || !in.New:
		return cmp.Or(in.ScaleDownStep, spec.Replicas)
	case in.Replaced != nil:
		return new(in.Replaced.Replicas)
	case spec.Autoscaling != nil:
		return new(spec.Autoscaling.MinReplicas)
	default:
		return new(int32(initialReplicas))
	}
}

// disruptionBudget lets Kubernetes evict one pod at a time, and pods that are not ready at any
// time.
func (in Input) disruptionBudget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: in.meta(), Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable:             new(intstr.FromInt32(1)),
		Selector:                   in.podSelector(),
		UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
	}}
}

// callsMetric is the metric for the load of an enforcer. The adapter in config/autoscaling
// computes it from sluice_request_duration_seconds.
const callsMetric = "sluice_calls_per_second"

// autoscaler returns the autoscaler of a pool, without a spec if the pool needs none. Kubernetes
// computes a number of replicas from each metric, and uses the highest one.
func (in Input) autoscaler() *autoscalingv2.HorizontalPodAutoscaler {
	a := in.Pool.Spec.Autoscaling
	if a == nil {
		return &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: in.meta()}
	}
	return &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: in.meta(), Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
		ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{
			APIVersion: appsv1.SchemeGroupVersion.String(), Kind: Kind(in.Pool), Name: Name(in.Pool),
		},
		MinReplicas: new(a.MinReplicas),
		MaxReplicas: a.MaxReplicas,
		Metrics:     scalingMetrics(a),
		// Small steps, at most 10 % of the pods and at least one. Each step first removes pods
		// that shared a node before it, so a large step could leave two pods on one node.
		Behavior: &autoscalingv2.HorizontalPodAutoscalerBehavior{ScaleDown: &autoscalingv2.HPAScalingRules{
			Policies: []autoscalingv2.HPAScalingPolicy{{Type: autoscalingv2.PercentScalingPolicy, Value: 10, PeriodSeconds: 15}},
		}},
	}}
}

// scalingMetrics returns the metrics that determine the number of enforcers.
func scalingMetrics(a *v1alpha1.Autoscaling) []autoscalingv2.MetricSpec {
	all := []autoscalingv2.MetricSpec{{
		// Not of the whole pod: Kubernetes computes no utilization if a sidecar requests no CPU.
		Type: autoscalingv2.ContainerResourceMetricSourceType,
		ContainerResource: &autoscalingv2.ContainerResourceMetricSource{
			Name: corev1.ResourceCPU, Container: Container,
			Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: new(a.TargetCPUUtilizationPercentage)},
		},
	}}
	if calls := a.TargetCallsPerSecond; calls != nil {
		all = append(all, autoscalingv2.MetricSpec{
			Type: autoscalingv2.PodsMetricSourceType,
			Pods: &autoscalingv2.PodsMetricSource{
				Metric: autoscalingv2.MetricIdentifier{Name: callsMetric},
				Target: autoscalingv2.MetricTarget{Type: autoscalingv2.AverageValueMetricType, AverageValue: resource.NewQuantity(int64(*calls), resource.DecimalSI)},
			},
		})
	}
	return all
}

// topologySpread returns the constraints of the pool, or the default ones. A constraint without a
// selector applies to the pods of the pool.
func (in Input) topologySpread() []corev1.TopologySpreadConstraint {
	constraints := in.Pool.Spec.TopologySpreadConstraints
	if constraints == nil {
		constraints = []corev1.TopologySpreadConstraint{in.spreadOver(corev1.LabelTopologyZone), in.spreadOver(corev1.LabelHostname)}
	}
	all := make([]corev1.TopologySpreadConstraint, len(constraints))
	for i, c := range constraints {
		c.LabelSelector = cmp.Or(c.LabelSelector, in.podSelector())
		all[i] = c
	}
	return all
}

// spreadOver returns a constraint that spreads the pods over the values of a label of nodes, if
// possible. It ignores the old pods during a rollout, because they are deleted soon.
func (in Input) spreadOver(topology string) corev1.TopologySpreadConstraint {
	return corev1.TopologySpreadConstraint{
		MaxSkew: 1, TopologyKey: topology, WhenUnsatisfiable: corev1.ScheduleAnyway,
		MatchLabelKeys: []string{in.revisionLabel()},
	}
}

// affinity returns that of the pool. Unless the pool places its pods itself, it adds a preference for different nodes. The default
// constraints do nothing in a cluster without zones, because the scheduler skips nodes that lack one of their labels.
func (in Input) affinity() *corev1.Affinity {
	spec := &in.Pool.Spec
	all := cmp.Or(spec.Affinity.DeepCopy(), &corev1.Affinity{})
	if spec.TopologySpreadConstraints != nil || all.PodAffinity != nil || all.PodAntiAffinity != nil {
		return spec.Affinity
	}
	apart := corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: in.podSelector(), MatchLabelKeys: []string{in.revisionLabel()}}
	all.PodAntiAffinity = &corev1.PodAntiAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 100, PodAffinityTerm: apart}},
	}
	return all
}

// revisionLabel returns the name of the label in which old and new pods differ.
func (in Input) revisionLabel() string {
	if in.Pool.HasVolumes() {
		return appsv1.StatefulSetRevisionLabel
	}
	return appsv1.DefaultDeploymentUniqueLabelKey
}
