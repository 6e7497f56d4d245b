package pool

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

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
			r.cache.SetMove(name, poolcache.Move{Policy: observe.PolicyVersion{UID: p.UID, Generation: p.Generation}, From: pool.Name})
			r.policyRequests.Enqueue(name)
		default:
			stopped = append(stopped, fmt.Sprintf("%s has the reason %s: %s", name, now.Outcomes[name].Reason, now.Outcomes[name].Message))
		}
	}
	if len(stopped) > 0 {
		r.events.Eventf(pool, nil, corev1.EventTypeWarning, "PoliciesStopped", "Publish", "%s",
			kube.Shorten(fmt.Sprintf("the pool no longer enforces %d policies: %s", len(stopped), kube.Enumerate(stopped)), kube.MaxEventNote))
	}
}
