package controllers

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// This file sets the conditions Reconciling and Stalled, from which kstatus reads the health of a policy or pool.

// stallGrace is how long a problem may last before it is Stalled, if another object of the same commit may solve it. Larger: a
// mistake shows later, and holds up its revert in Flux. Smaller: more good commits are red for a moment.
const stallGrace = 30 * time.Second

// outlook says whether a problem ends by itself.
type outlook uint8

const (
	mayEnd outlook = iota // within stallGrace
	willEnd
	needsHelp
)

// obstacle is why a policy or pool is not in force. The zero value means that it is.
type obstacle struct {
	reason, message string
	outlook         outlook
}

// obstacleIn returns the obstacle that the condition Ready describes.
func obstacleIn(ready metav1.Condition) obstacle {
	o := obstacle{reason: ready.Reason, message: ready.Message}
	switch ready.Reason {
	case v1alpha1.ReasonReady:
		return obstacle{}
	case v1alpha1.ReasonInvalid, v1alpha1.ReasonStuck:
		o.outlook = needsHelp
	case v1alpha1.ReasonPending, v1alpha1.ReasonNoEnforcers, v1alpha1.ReasonRollingOut, v1alpha1.ReasonUnavailable, v1alpha1.ReasonReconciling:
		o.outlook = willEnd
	}
	return o
}

// setHealth sets either Reconciling or Stalled, or without an obstacle neither. The transition time is when this generation met
// this reason, so the grace also holds across a restart of the manager.
func setHealth(conditions *[]metav1.Condition, generation int64, now time.Time, o obstacle) {
	for _, kind := range []string{v1alpha1.ConditionReconciling, v1alpha1.ConditionStalled} {
		if c := meta.FindStatusCondition(*conditions, kind); c != nil && (c.Reason != o.reason || c.ObservedGeneration != generation) {
			meta.RemoveStatusCondition(conditions, kind)
		}
	}
	if o.reason == "" {
		return
	}
	waiting := meta.FindStatusCondition(*conditions, v1alpha1.ConditionReconciling)
	isOverdue := waiting != nil && now.Sub(waiting.LastTransitionTime.Time) >= stallGrace || meta.IsStatusConditionTrue(*conditions, v1alpha1.ConditionStalled)
	present := v1alpha1.ConditionReconciling
	absent := v1alpha1.ConditionStalled
	if o.outlook == needsHelp || o.outlook == mayEnd && isOverdue {
		present, absent = absent, present
	}
	meta.RemoveStatusCondition(conditions, absent)
	setConditions(conditions, generation, now, metav1.Condition{Type: present, Status: metav1.ConditionTrue, Reason: o.reason, Message: o.message})
}

// toHealthCheck returns the time until an object may become Stalled without any event, or 0.
func toHealthCheck(conditions []metav1.Condition, now time.Time) time.Duration {
	waiting := meta.FindStatusCondition(conditions, v1alpha1.ConditionReconciling)
	if waiting == nil || obstacleIn(*waiting).outlook == willEnd {
		return 0
	}
	return max(time.Second, stallGrace-now.Sub(waiting.LastTransitionTime.Time))
}

// obstacle returns why a policy is not in force.
func (f *policyFacts) obstacle(ready metav1.Condition) obstacle {
	o := obstacleIn(ready)
	if o.reason == v1alpha1.ReasonEnforcersTooOld && f.poolReconciles {
		o.outlook = willEnd
	}
	return o
}

// obstacle returns why a pool is not in force. It may have one although it is ready.
func (f *poolFacts) obstacle(pool *v1alpha1.EnforcerPool, ready metav1.Condition) obstacle {
	o := obstacleIn(ready)
	switch {
	case o.reason == "":
		return cmp.Or(f.unusableDatabase(), f.earlierCounts(pool))
	case o.outlook == willEnd && f.noVolumes != "":
		return obstacle{reason: v1alpha1.ReasonNoVolumes, message: f.noVolumes}
	case o.outlook == willEnd && f.pullProblem() != "":
		return obstacle{reason: v1alpha1.ReasonImageNotPulled, message: "correct the image of the enforcers, or its pull secret: " + f.pullProblem()}
	}
	return o
}
