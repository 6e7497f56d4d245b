package kube

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// StallGrace is how long a problem may last before it is Stalled, if another object of the same commit may solve it. Larger: a
// mistake shows later, and holds up its revert in Flux. Smaller: more good commits are red for a moment.
const StallGrace = 30 * time.Second

// outlook says whether a problem ends by itself.
type outlook uint8

// The outlooks.
const (
	mayEnd outlook = iota // within StallGrace
	WillEnd
	NeedsHelp
)

// Obstacle is why a policy or pool is not in force. The zero value means that it is.
type Obstacle struct {
	Reason, Message string
	Outlook         outlook
}

// ObstacleIn returns the obstacle that the condition Ready describes.
func ObstacleIn(ready metav1.Condition) Obstacle {
	o := Obstacle{Reason: ready.Reason, Message: ready.Message}
	switch ready.Reason {
	case v1alpha1.ReasonReady:
		return Obstacle{}
	case v1alpha1.ReasonInvalid, v1alpha1.ReasonStuck:
		o.Outlook = NeedsHelp
	case v1alpha1.ReasonPending, v1alpha1.ReasonNoEnforcers, v1alpha1.ReasonRollingOut, v1alpha1.ReasonUnavailable, v1alpha1.ReasonReconciling:
		o.Outlook = WillEnd
	}
	return o
}

// SetHealth sets either Reconciling or Stalled, or without an obstacle neither. The transition time is when this generation met
// this reason, so the grace also holds across a restart of the manager.
func SetHealth(conditions *[]metav1.Condition, generation int64, now time.Time, o Obstacle) {
	for _, kind := range []string{v1alpha1.ConditionReconciling, v1alpha1.ConditionStalled} {
		if c := meta.FindStatusCondition(*conditions, kind); c != nil && (c.Reason != o.Reason || c.ObservedGeneration != generation) {
			meta.RemoveStatusCondition(conditions, kind)
		}
	}
	if o.Reason == "" {
		return
	}
	waiting := meta.FindStatusCondition(*conditions, v1alpha1.ConditionReconciling)
	isOverdue := waiting != nil && now.Sub(waiting.LastTransitionTime.Time) >= StallGrace || meta.IsStatusConditionTrue(*conditions, v1alpha1.ConditionStalled)
	present := v1alpha1.ConditionReconciling
	absent := v1alpha1.ConditionStalled
	if o.Outlook == NeedsHelp || o.Outlook == mayEnd && isOverdue {
		present, absent = absent, present
	}
	meta.RemoveStatusCondition(conditions, absent)
	SetConditions(conditions, generation, now, metav1.Condition{Type: present, Status: metav1.ConditionTrue, Reason: o.Reason, Message: o.Message})
}

// ToHealthCheck returns the time until an object may become Stalled without any event, or 0.
func ToHealthCheck(conditions []metav1.Condition, now time.Time) time.Duration {
	waiting := meta.FindStatusCondition(conditions, v1alpha1.ConditionReconciling)
	if waiting == nil || ObstacleIn(*waiting).Outlook == WillEnd {
		return 0
	}
	return max(time.Second, StallGrace-now.Sub(waiting.LastTransitionTime.Time))
}
