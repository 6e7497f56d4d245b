package pool

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// protections are the levels, lowest first.
var protections = []v1alpha1.Protection{v1alpha1.ProtectionOpen, v1alpha1.ProtectionBaseline, v1alpha1.ProtectionRestricted}

// protectedCondition says what is open. It claims a level only when the enforcers run it. See
// v1alpha1.ConditionProtected.
func (f *poolFacts) protectedCondition(pool *v1alpha1.EnforcerPool) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionProtected, Status: metav1.ConditionFalse}
	level := pool.Spec.Protection.OrDefault()
	if !level.AtLeastBaseline() {
		c.Reason = v1alpha1.ReasonOpen
		c.Message = "whoever reaches the enforcers can charge, refund, read and reset every quota: " +
			"set spec.protection to Baseline to protect resets and refunds, or to Restricted to also bind callers to namespaces"
		return c
	}
	was := meta.FindStatusCondition(pool.Status.Conditions, c.Type)
	reached := was != nil && was.Reason == string(level)
	if f.unobserved && reached {
		return *was
	}
	lower, unknown := f.belowLevel(level, reached)
	switch {
	case len(lower) > 0:
		c.Reason = v1alpha1.ReasonPending
		c.Message = fmt.Sprintf("%d of %d enforcers are not at level %s yet: %s; %s", len(lower), len(f.Enforcers), level, kube.Enumerate(lower), howToReach(pool))
	case !reached && f.workload != nil && !f.workload.rolledOut():
		c.Reason = v1alpha1.ReasonPending
		c.Message = fmt.Sprintf("old pods may run below level %s: %s", level, howToReach(pool))
	case len(unknown) > 0:
		c.Status = metav1.ConditionUnknown
		c.Reason = v1alpha1.ReasonPending
		c.Message = "the level of some enforcers is unknown: " + kube.Enumerate(unknown)
	case len(f.Enforcers) == 0:
		c.Status = metav1.ConditionUnknown
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "no enforcer has reported its level"
	case level == v1alpha1.ProtectionBaseline:
		c.Reason = v1alpha1.ReasonBaseline
		c.Message = "resets and refunds are protected, but any caller can charge and query the clients of every namespace: " +
			"give the proxies credentials, and set spec.protection to Restricted"
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonRestricted
		c.Message = "callers reach only the domains of their namespaces"
		if len(pool.Spec.Guests) > 0 {
			c.Message += "; the namespaces in spec.guests have the gossip key, so they reach all"
		}
	}
	return c
}

// belowLevel describes the enforcers that are below a level, and those whose level is unknown. The default of
// refunds is in the document. So until the pool has reached the level, enforcers need the published one.
func (f *poolFacts) belowLevel(level v1alpha1.Protection, reached bool) (lower, unknown []string) {
	for _, e := range f.Enforcers {
		runs := cmp.Or(v1alpha1.Protection(e.Protection), v1alpha1.ProtectionOpen)
		switch {
		case e.Problem != "":
			unknown = append(unknown, e.Name+" "+e.Problem)
		case slices.Index(protections, runs) < slices.Index(protections, level):
			lower = append(lower, fmt.Sprintf("%s is %s", e.Name, runs))
		case !reached && (f.publishError != nil || f.published == nil || e.Digest != f.published.digest):
			lower = append(lower, e.Name+" runs a document that may allow refunds")
		}
	}
	return lower, unknown
}

func howToReach(pool *v1alpha1.EnforcerPool) string {
	switch {
	case !pool.BuiltByOperator():
		return "start the enforcers with --protection=" + string(pool.Spec.Protection.OrDefault())
	case pool.Spec.Image != "":
		return "wait for the rollout; if new pods do not start, spec.image may be too old for spec.protection"
	}
	return "wait for the rollout"
}
