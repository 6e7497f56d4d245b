package pool

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// polls is the collector, which asks the enforcers of pools for their state.
type polls interface {
	Poll(ctx context.Context, pool, service string)
	StopPolling(ctx context.Context, pool string)
}

// Options configure the reconcilers of pools. Options of package controllers describes the fields of the same names.
type Options struct {
	poolcache.Shared

	Collector polls
	Clients   *observe.Clients

	Image           string
	PullPolicy      corev1.PullPolicy
	DefaultPool     bool
	DefaultPoolSpec map[string]any
}

// Setup adds to a manager the reconciler of pools, and those that keep the default pool, grant access to pools, and
// reject pools in other namespaces.
func Setup(ctx context.Context, mgr ctrl.Manager, o *Options) error {
	objects, err := dynamic.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	r := &poolReconciler{
		client:         mgr.GetClient(),
		statuses:       &kube.StatusWriter{Client: mgr.GetClient()},
		publisher:      &publisher{client: mgr.GetClient(), live: mgr.GetAPIReader()},
		applier:        &applier{client: mgr.GetClient(), live: mgr.GetAPIReader(), image: o.Image, pullPolicy: o.PullPolicy, random: rand.Reader},
		endpoints:      newEndpointWatch(objects, mgr.GetLogger().WithName("endpoints"), o.PoolRequests),
		cache:          o.Cache,
		namespace:      o.Namespace,
		collector:      o.Collector,
		clients:        o.Clients,
		policyRequests: o.PolicyRequests,
		events:         o.Events,
		now:            o.Now,
		memory:         map[string]*poolMemory{},
	}
	misplaced := &misplacedPoolReconciler{mgr.GetClient(), o.Namespace, o.Events, o.Now}
	access := &accessReconciler{mgr.GetClient(), r.applier, o.Namespace, map[string]appliedObjects{}, &r.accessProblems, o.PoolRequests}
	if o.DefaultPool {
		keeper := &defaultPoolKeeper{
			client: mgr.GetClient(), namespace: o.Namespace, spec: o.DefaultPoolSpec,
			events: o.Events, log: mgr.GetLogger().WithName("default-pool"),
		}
		if err := errors.Join(keeper.last.watch(ctx, mgr.GetCache(), o.Namespace), mgr.Add(keeper)); err != nil {
			return err
		}
	}
	return errors.Join(mgr.Add(r.endpoints), r.setup(mgr, o.Namespace, o.PoolRequests), misplaced.setup(mgr), access.setup(mgr))
}

// setup adds the controller of pools to a manager. It reconciles a pool when one of these
// changes:
//
//   - its spec, or an object that it owns
//   - one of its policies, also one that moves to another pool
//   - a certificate that it uses, or the Secret of its database
//   - the problem of one of its pods, or its deletion
//   - the labels of a namespace, if it selects namespaces by labels, and the annotations of its own
//   - the ready endpoints of a Service that one of its policies follows
//   - the state of its Gateways, or their routes
//   - the state of its enforcers, which the collector enqueues
//   - the problem of its Roles for users, which the accessReconciler enqueues
func (r *poolReconciler) setup(mgr ctrl.Manager, namespace string, requests *kube.RequestSource) error {
	toPool := func(_ context.Context, o client.Object) []reconcile.Request {
		name := o.(*v1alpha1.RateLimitPolicy).Pool()
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: namespace, Name: name}}}
	}
	pool := ctrl.NewControllerManagedBy(mgr).
		For(&v1alpha1.EnforcerPool{}, builder.WithPredicates(kube.SpecChanges, kube.InNamespace(namespace))).
		Owns(&corev1.ConfigMap{}).
		Owns(&corev1.Secret{}, builder.OnlyMetadata)
	for _, o := range workload.Kinds() {
		switch o.(type) {
		case *appsv1.Deployment, *appsv1.StatefulSet:
			pool.Owns(o)
		case *autoscalingv2.HorizontalPodAutoscaler:
			pool.Owns(o, builder.WithPredicates(scalingChanges))
		default:
			pool.Owns(o, builder.OnlyMetadata, builder.WithPredicates(kube.NotOnlyStatus))
		}
	}
	return pool.
		Watches(&v1alpha1.RateLimitPolicy{}, handler.EnqueueRequestsFromMapFunc(toPool), builder.WithPredicates(kube.SpecChanges)).
		WatchesMetadata(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(kube.PoolsThatMount(r.client, "Secret"))).
		WatchesMetadata(&corev1.Secret{}, handler.Funcs{DeleteFunc: enqueuePoolOfSecret}).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(kube.PoolsThatMount(r.client, "ConfigMap"))).
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(poolOfPod), builder.WithPredicates(podChanges)).
		WatchesMetadata(&corev1.Namespace{}, handler.EnqueueRequestsFromMapFunc(r.poolsThatRead), builder.WithPredicates(predicate.Or[client.Object](predicate.LabelChangedPredicate{}, predicate.AnnotationChangedPredicate{}))).
		WatchesRawSource(requests).
		WithOptions(controller.Options{MaxConcurrentReconciles: 2, RateLimiter: shortBackoff()}).
		Complete(r)
}

// shortBackoff replaces the default, which grows to 17 minutes. A guest's Secret that cannot be written would delay the deadline
// of a rotation so long, and no event tells that a refused binding is allowed again.
func shortBackoff() workqueue.TypedRateLimiter[reconcile.Request] {
	return workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](5*time.Millisecond, copyInterval)
}
