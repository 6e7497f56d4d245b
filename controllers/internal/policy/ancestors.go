package policy

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// maxAncestors is the highest number of entries in status.ancestors, as in the Gateway API.
const maxAncestors = 16

// setAncestors sets status.ancestors. Accepted and programmed are the policy's own conditions. It returns the first
// problem of a target, as a condition, or nil.
func (f *policyFacts) setAncestors(status *v1alpha1.RateLimitPolicyStatus, accepted, programmed metav1.Condition, now time.Time) *metav1.Condition {
	before := status.Ancestors
	status.Ancestors = nil
	var notAccepted, notProgrammed attach.Problem
	for _, a := range listedAncestors(f.ancestors) {
		entry := gatewayv1.PolicyAncestorStatus{ControllerName: v1alpha1.ControllerName, AncestorRef: gatewayv1.ParentReference{
			Group: new(gatewayv1.Group(gatewayv1.GroupName)), Kind: new(gatewayv1.Kind(a.Kind)),
			Namespace: new(gatewayv1.Namespace(a.Namespace)), Name: gatewayv1.ObjectName(a.Name),
		}}
		if i := slices.IndexFunc(before, func(b gatewayv1.PolicyAncestorStatus) bool {
			return reflect.DeepEqual(b.AncestorRef, entry.AncestorRef)
		}); i >= 0 {
			entry.Conditions = before[i].Conditions
		}
		rejection := cmp.Or(problemIn(accepted), a.Accepted)
		inPlace := kube.ProgrammedAfter(rejection, cmp.Or(a.Programmed, problemIn(programmed))).Condition(v1alpha1.ConditionProgrammed, a.Hook)
		if inPlace.Status == metav1.ConditionTrue && a.Ambiguous != "" {
			inPlace.Reason = v1alpha1.ReasonAmbiguousRoute
			inPlace.Message = a.Ambiguous
		}
		kube.SetConditions(&entry.Conditions, status.ObservedGeneration, now,
			rejection.Condition(v1alpha1.ConditionAccepted, "the policy attaches to its targets"), inPlace, f.enforcedCondition(a, entry.Conditions))
		status.Ancestors = append(status.Ancestors, entry)
		notAccepted, notProgrammed = cmp.Or(notAccepted, a.Accepted), cmp.Or(notProgrammed, a.Programmed)
	}
	if first := cmp.Or(notAccepted, notProgrammed); first.Reason != "" {
		return new(first.Condition(v1alpha1.ConditionReady, ""))
	}
	return nil
}

// listedAncestors returns at most maxAncestors. If there are more, those with a problem come first.
func listedAncestors(all []attach.Ancestor) []attach.Ancestor {
	if len(all) <= maxAncestors {
		return all
	}
	fine := func(a attach.Ancestor) bool { return a.Accepted.Reason == "" && a.Programmed.Reason == "" }
	troubled := slices.DeleteFunc(slices.Clone(all), fine)
	others := slices.DeleteFunc(slices.Clone(all), func(a attach.Ancestor) bool { return !fine(a) })
	return append(troubled, others...)[:maxAncestors]
}

// problemIn returns the problem of a condition that is not True.
func problemIn(c metav1.Condition) attach.Problem {
	if c.Status == metav1.ConditionTrue {
		return attach.Problem{}
	}
	return attach.Problem{Reason: c.Reason, Message: c.Message}
}

// enforcedCondition says whether a request has arrived through an ancestor. Shown are its conditions so far.
//
// Enforcers forget the requests when they restart. So the condition stays True while the target in its message is one
// of the policy's, and the hook is in place.
func (f *policyFacts) enforcedCondition(a attach.Ancestor, shown []metav1.Condition) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionEnforced, Status: metav1.ConditionFalse}
	switch {
	case f.outcome.InForce == 0 || a.Accepted.Reason != "":
		c.Reason = v1alpha1.ReasonNotAccepted
		c.Message = "see the condition Accepted"
		return c
	case a.Programmed.Reason != "":
		c.Reason = v1alpha1.ReasonNotProgrammed
		c.Message = "see the condition Programmed"
		return c
	}
	last := meta.FindStatusCondition(shown, c.Type)
	i := -1
	if last != nil {
		i = slices.IndexFunc(a.Traffic, func(t report.Traffic) bool { return f.arrival(t) == last.Message })
	}
	if i < 0 {
		i = slices.IndexFunc(a.Traffic, func(t report.Traffic) bool { return f.Traffic[t] })
	}
	if i < 0 {
		c.Status = metav1.ConditionUnknown
		c.Reason = v1alpha1.ReasonNoTraffic
		c.Message = "no request for a target has arrived at an enforcer yet"
		if a.IfNoTraffic != "" {
			c.Message += "; " + a.IfNoTraffic
		}
	} else {
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonEnforced
		c.Message = f.arrival(a.Traffic[i])
	}
	return c
}

// arrival returns the message for a target with traffic.
func (f *policyFacts) arrival(t report.Traffic) string {
	target := t.Kind + " " + t.Name
	if t.Rule != "" {
		target = fmt.Sprintf("rule %s of %s", t.Rule, target)
	}
	return fmt.Sprintf("a request for %s has arrived at pool %s", target, f.pool.Name)
}

// setValuesMissing returns the condition ValuesMissing if a front end lacks a value, and otherwise removes it.
func (f *policyFacts) setValuesMissing(conditions *[]metav1.Condition) []metav1.Condition {
	if len(f.Unsupplied) == 0 {
		meta.RemoveStatusCondition(conditions, v1alpha1.ConditionValuesMissing)
		return nil
	}
	return []metav1.Condition{{
		Type: v1alpha1.ConditionValuesMissing, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonUnsupported, Message: kube.Enumerate(f.Unsupplied),
	}}
}
