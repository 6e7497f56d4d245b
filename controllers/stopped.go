package controllers

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// move is a change of the pool of a policy.
type move struct {
	policy policyVersion // with the new pool
	from   string        // the pool that stopped enforcing it
}

// reportStopped reports the policies that a pool enforced and still exist, but are not in its new
// document. Proxies that ask this pool are no longer limited by them.
func (r *poolReconciler) reportStopped(ctx context.Context, pool *v1alpha1.EnforcerPool, before *policy.Document, now assemble.Result) {
	if before == nil {
		return
	}
	remaining := make(map[types.NamespacedName]bool, len(now.Document.Policies))
	for i := range now.Document.Policies {
		remaining[types.NamespacedName{Namespace: now.Document.Policies[i].Namespace, Name: now.Document.Policies[i].Name}] = true
	}
	var stopped []string
	for i := range before.Policies {
		name := types.NamespacedName{Namespace: before.Policies[i].Namespace, Name: before.Policies[i].Name}
		if remaining[name] {
			continue
		}
		p := &v1alpha1.RateLimitPolicy{}
		if err := r.client.Get(ctx, name, p); client.IgnoreNotFound(err) != nil {
			logf.FromContext(ctx).Error(err, "Cannot read a policy that the pool no longer enforces", "policy", name)
		}
		switch {
		case string(p.UID) != before.Policies[i].UID:
			continue // deleted on purpose
		case p.Pool() != pool.Name:
			stopped = append(stopped, fmt.Sprintf("%s moved to pool %s", name, p.Pool()))
			r.cache.setMove(name, move{policyVersion{uid: p.UID, generation: p.Generation}, pool.Name})
			r.policyRequests.enqueue(name)
		default:
			stopped = append(stopped, fmt.Sprintf("%s has the reason %s: %s", name, now.Outcomes[name].Reason, now.Outcomes[name].Message))
		}
	}
	if len(stopped) > 0 {
		r.events.Eventf(pool, nil, corev1.EventTypeWarning, "PoliciesStopped", "Publish", "%s",
			shorten(fmt.Sprintf("the pool no longer enforces %d policies: %s", len(stopped), enumerate(stopped)), maxEventNote))
	}
}

// setMoved sets the condition Moved after a policy got another pool. The condition stays until the
// next change of the policy.
func (f *policyFacts) setMoved(conditions *[]metav1.Condition, generation int64) (moved []metav1.Condition) {
	if f.movedFrom != "" {
		return []metav1.Condition{{
			Type: v1alpha1.ConditionMoved, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonPoolChanged,
			Message: fmt.Sprintf("pool %s no longer enforces this policy: let proxies ask the Service of pool %s, or change spec.poolRef back", f.movedFrom, f.pool.Name),
		}}
	}
	if c := meta.FindStatusCondition(*conditions, v1alpha1.ConditionMoved); c != nil && c.ObservedGeneration != generation {
		meta.RemoveStatusCondition(conditions, v1alpha1.ConditionMoved)
	}
	return nil
}

// recordMove writes an event when a policy gets the condition Moved.
func (r *policyReconciler) recordMove(policy *v1alpha1.RateLimitPolicy, before *v1alpha1.RateLimitPolicyStatus) {
	moved := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionMoved)
	was := meta.FindStatusCondition(before.Conditions, v1alpha1.ConditionMoved)
	if moved != nil && (was == nil || was.ObservedGeneration != moved.ObservedGeneration) {
		r.events.Eventf(policy, nil, corev1.EventTypeWarning, moved.Reason, "Program", "%s", shorten(moved.Message, maxEventNote))
	}
}
