package pool

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// reportTerminating says why a deleted pool that a finalizer keeps no longer takes changes. It applies nothing, because the
// garbage collector may be deleting the objects of the pool.
func (r *poolReconciler) reportTerminating(ctx context.Context, pool *v1alpha1.EnforcerPool) (ctrl.Result, error) {
	before := pool.Status.DeepCopy()
	ready := metav1.Condition{
		Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonTerminating,
		Message: "the pool is being deleted, so no change of it or of its policies reaches the enforcers: wait for these finalizers, or remove them: " +
			kube.Enumerate(pool.Finalizers),
	}
	pool.Status.ObservedGeneration = pool.Generation
	kube.SetConditions(&pool.Status.Conditions, pool.Generation, r.now(), ready)
	kube.SetHealth(&pool.Status.Conditions, pool.Generation, r.now(), kube.ObstacleIn(ready))
	result := ctrl.Result{RequeueAfter: kube.ToHealthCheck(pool.Status.Conditions, r.now())}
	if equality.Semantic.DeepEqual(before, &pool.Status) {
		return result, nil
	}
	if again, err := r.statuses.Write(ctx, pool, pool.Status); err != nil || again > 0 {
		return ctrl.Result{RequeueAfter: again}, client.IgnoreNotFound(err)
	}
	r.recordEvent(pool, before.Conditions)
	return result, nil
}
