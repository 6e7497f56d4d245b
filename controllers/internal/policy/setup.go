package policy

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
)

// maxStatusWriters is the number of policies whose status is written at the same time.
const maxStatusWriters = 8

// Setup adds the controller of policies to a manager. It reconciles a policy when its spec
// changes, when its pool is created or deleted, and when it is enqueued because of a new result
// or observation.
func Setup(mgr ctrl.Manager, s poolcache.Shared) error {
	r := &policyReconciler{
		client:    mgr.GetClient(),
		statuses:  &kube.StatusWriter{Client: mgr.GetClient()},
		namespace: s.Namespace,
		cache:     s.Cache,
		events:    s.Events,
		now:       s.Now,
		decoder:   kube.DecoderOf(mgr.GetCache()),
		announced: map[types.NamespacedName]observe.PolicyVersion{},
	}
	createdOrDeleted := predicate.Funcs{
		UpdateFunc: func(event.UpdateEvent) bool { return false },
	}
	return ctrl.NewControllerManagedBy(mgr).
		For(&v1alpha1.RateLimitPolicy{}, builder.WithPredicates(kube.SpecChanges)).
		Watches(&v1alpha1.EnforcerPool{}, handler.EnqueueRequestsFromMapFunc(r.policiesOfPool), builder.WithPredicates(createdOrDeleted, kube.InNamespace(r.namespace))).
		WatchesRawSource(s.PolicyRequests).
		WithOptions(controller.Options{MaxConcurrentReconciles: maxStatusWriters, UsePriorityQueue: new(true)}).
		Complete(r)
}

// policiesOfPool returns a request for each policy of a pool.
func (r *policyReconciler) policiesOfPool(ctx context.Context, pool client.Object) []reconcile.Request {
	var list v1alpha1.RateLimitPolicyList
	if err := r.client.List(ctx, &list, client.MatchingFields{kube.PoolField: pool.GetName()}, client.UnsafeDisableDeepCopy); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "Cannot list the policies of a pool", "pool", pool.GetName())
		return nil
	}
	requests := make([]reconcile.Request, len(list.Items))
	for i := range list.Items {
		requests[i].NamespacedName = client.ObjectKeyFromObject(&list.Items[i])
	}
	return requests
}
