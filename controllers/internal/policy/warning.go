package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// setWarning returns the condition Warning if the policy has any, and otherwise removes it. The first warning gives the reason.
// Call it after setAncestors.
func (f *policyFacts) setWarning(limits []v1alpha1.Limit, status *v1alpha1.RateLimitPolicyStatus) []metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionWarning, Status: metav1.ConditionTrue}
	messages := []string(nil)
	add := func(reason, message string) {
		if message != "" && !slices.Contains(messages, message) {
			c.Reason = cmp.Or(c.Reason, reason)
			messages = append(messages, message)
		}
	}
	add(v1alpha1.ReasonLimitsPaused, f.pause)
	add(v1alpha1.ReasonQuotaRemoved, f.removedQuotas)
	for _, p := range f.following.Problems {
		add(p.Reason, p.Message)
	}
	add(v1alpha1.ReasonUnsupported, kube.Enumerate(f.Slotless))
	add(v1alpha1.ReasonSuspectLimit, f.outcome.Mistakes)
	add(v1alpha1.ReasonSuspectRows, f.Table.SuspectValues)
	add(v1alpha1.ReasonNoDatabase, f.outcome.Unnotified)
	add(v1alpha1.ReasonTrafficMismatch, kube.Enumerate(f.Mismatched))
	add(v1alpha1.ReasonCannotWait, kube.Enumerate(f.Impatient))
	if len(f.ancestors) > maxAncestors {
		add(v1alpha1.ReasonTooManyAncestors, fmt.Sprintf("status.ancestors lists only %d of %d entries: split the policy to see all", maxAncestors, len(f.ancestors)))
	}
	for i, a := range listedAncestors(f.ancestors) {
		add(v1alpha1.ReasonAmbiguousRoute, a.Ambiguous)
		for _, w := range a.Warnings {
			add(w.Reason, w.Message)
		}
		enforced := meta.FindStatusCondition(status.Ancestors[i].Conditions, v1alpha1.ConditionEnforced)
		if a.DeployedByHand && enforced.Reason == v1alpha1.ReasonNoTraffic {
			add(enforced.Reason, enforced.Message)
		}
	}
	add(v1alpha1.ReasonOverrideEnded, f.endedOverrides)
	add(v1alpha1.ReasonBansSuspended, f.suspendedBans)
	add(v1alpha1.ReasonCreditsExposed, f.exposedCredits(limits))
	if len(messages) == 0 {
		meta.RemoveStatusCondition(&status.Conditions, c.Type)
		return nil
	}
	c.Message = strings.Join(messages, "; ")
	return []metav1.Condition{c}
}

// exposedCredits returns the warning about credits that any pod can spend, or "". A rejection would leave the policy's API unlimited.
func (f *policyFacts) exposedCredits(limits []v1alpha1.Limit) string {
	i := slices.IndexFunc(limits, func(l v1alpha1.Limit) bool { return l.Credits != nil })
	if i < 0 || !f.openToPods {
		return ""
	}
	return fmt.Sprintf("every pod can read and spend the credits of limit %s: in EnforcerPool %s, list only your proxies in spec.allowedClients.proxies "+
		"and avoid the protection Open, or give them credentials and set spec.protection to Restricted", limits[i].Name, f.pool.Name)
}

// recordWarning writes an event when the condition Warning appears or changes.
func (r *policyReconciler) recordWarning(policy *v1alpha1.RateLimitPolicy, before *v1alpha1.RateLimitPolicyStatus) {
	now, was := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionWarning), meta.FindStatusCondition(before.Conditions, v1alpha1.ConditionWarning)
	if now != nil && (was == nil || was.Message != now.Message) {
		r.events.Eventf(policy, nil, corev1.EventTypeWarning, now.Reason, "Check", "%s", kube.Shorten(now.Message, kube.MaxEventNote))
	}
}
