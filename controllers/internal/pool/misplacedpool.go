package pool

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// misplacedPoolReconciler reports pools outside the operator's namespace. The manager runs no
// enforcers for them.
type misplacedPoolReconciler struct {
	client    client.Client
	namespace string // of the operator
	events    events.EventRecorder
	now       func() time.Time
}

func (r *misplacedPoolReconciler) setup(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).Named("misplacedpool").
		For(&v1alpha1.EnforcerPool{}, builder.WithPredicates(kube.SpecChanges, predicate.Not(kube.InNamespace(r.namespace)))).
		Complete(r)
}

// Reconcile writes the status of a misplaced pool.
func (r *misplacedPoolReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pool := &v1alpha1.EnforcerPool{}
	if err := r.client.Get(ctx, req.NamespacedName, pool); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !r.isOurs(pool) || pool.Status.ObservedGeneration == pool.Generation {
		return ctrl.Result{}, nil
	}
	message := fmt.Sprintf("no enforcers run for this pool, because the manager reads only pools of namespace %s: create it there, and delete it here", r.namespace)
	isNew := pool.Status.ObservedGeneration < 0
	pool.Status.ObservedGeneration = pool.Generation
	kube.SetConditions(&pool.Status.Conditions, pool.Generation, r.now(),
		metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonWrongNamespace, Message: message},
		metav1.Condition{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonWrongNamespace, Message: message})
	if err := kube.PatchStatus(ctx, r.client, pool, pool.Status); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if isNew {
		r.events.Eventf(pool, nil, corev1.EventTypeWarning, v1alpha1.ReasonWrongNamespace, "Check", "%s", kube.Shorten(message, kube.MaxEventNote))
	}
	return ctrl.Result{}, nil
}

// isOurs reports whether no other manager has written the status of a pool. It could be the one
// of the pool's namespace.
func (r *misplacedPoolReconciler) isOurs(pool *v1alpha1.EnforcerPool) bool {
	ready := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady)
	return ready == nil || ready.Reason == v1alpha1.ReasonWrongNamespace
}
