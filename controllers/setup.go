package controllers

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

const (
	// poolField indexes policies by the name of their pool.
	poolField = "spec.poolRef.name"

	// maxStatusWriters is the number of policies whose status is written at the same time.
	maxStatusWriters = 8
)

// Options configure the manager.
type Options struct {
	// Namespace is the namespace of the operator. It has the pools and their objects.
	Namespace string

	// Discover returns the source that finds the enforcers of a pool. Service is the name of
	// the pool's Service in Namespace.
	Discover func(pool, service string) discovery.Source

	// Image is the image of enforcers whose pool does not name one.
	Image string

	// PullPolicy is the pull policy of Image, for pools that do not name one. The default depends
	// on the tag, as in Kubernetes.
	PullPolicy corev1.PullPolicy

	// DefaultPool makes the manager create the EnforcerPool "default" whenever it does not exist.
	DefaultPool bool

	// DefaultPoolSpec has fields of an EnforcerPoolSpec, as decoded JSON. With DefaultPool, the
	// manager keeps them applied to the pool "default", and removes those of earlier managers.
	DefaultPoolSpec map[string]any

	// HookGRPCAddress and HookHTTPAddress are HOST:PORT of the enforcers of the pool "default", for the hooks of
	// Envoy and of Traefik. The default is the pool's Service.
	HookGRPCAddress, HookHTTPAddress string

	// HTTP asks the enforcers for their state. Its Transport is an *http.Transport or nil. The
	// default is a client that uses no proxy and follows no redirects.
	HTTP *http.Client

	// Now returns the current time. The default is time.Now.
	Now func() time.Time

	// Metrics registers the metrics of pools. Nil registers none.
	Metrics prometheus.Registerer
}

// ManagerOptions returns the options that the reconcilers need in a manager: the API types, and
// a cache. It caches policies, pools and namespaces of the whole cluster, and all other objects of
// one namespace.
func ManagerOptions(namespace string) (ctrl.Options, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return ctrl.Options{}, err
	}
	hasPool, err := labels.NewRequirement(v1alpha1.LabelPool, selection.Exists, nil)
	if err != nil {
		return ctrl.Options{}, err
	}
	own := map[string]cache.Config{namespace: {}}
	cached := map[client.Object]cache.ByObject{
		&v1alpha1.RateLimitPolicy{}: {},
		&v1alpha1.EnforcerPool{}:    {},
		&corev1.Namespace{}:         {Transform: cache.TransformStripManagedFields()},
	}
	for _, o := range workload.Kinds() {
		cached[o] = cache.ByObject{Namespaces: own, Label: labels.NewSelector().Add(*hasPool)}
		if _, ok := o.(*rbacv1.RoleBinding); ok {
			cached[o] = cache.ByObject{Namespaces: own} // also those of users, for accessReconciler
		}
	}
	// Without the label: users create the objects that spec.tls names.
	cached[&corev1.Secret{}] = cache.ByObject{Namespaces: own}
	cached[&corev1.ConfigMap{}] = cache.ByObject{Namespaces: own, Transform: slimConfigMap}
	cached[&discoveryv1.EndpointSlice{}] = cache.ByObject{Namespaces: own, Transform: cache.TransformStripManagedFields()}
	cached[&corev1.Pod{}] = cache.ByObject{Namespaces: own, Label: labels.NewSelector().Add(*hasPool), Transform: slimPod}
	return ctrl.Options{
		Scheme: scheme, Cache: cache.Options{ByObject: cached},
		NewCache: func(config *rest.Config, o cache.Options) (cache.Cache, error) { return newCache(namespace, config, o) },
	}, nil
}

// Setup adds the reconcilers and the collector to a manager. The manager must have the options
// of ManagerOptions.
func Setup(ctx context.Context, mgr ctrl.Manager, o Options) error {
	if o.Namespace == "" || o.Image == "" || o.Discover == nil {
		return errors.New("controllers: set Options.Namespace, Image and Discover")
	}
	if o.HTTP == nil {
		o.HTTP = newHTTPClient()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	err := mgr.GetFieldIndexer().IndexField(ctx, &v1alpha1.RateLimitPolicy{}, poolField, func(o client.Object) []string {
		return []string{o.(*v1alpha1.RateLimitPolicy).Pool()}
	})
	if err != nil {
		return err
	}
	states := newPoolCache()
	if o.Metrics != nil {
		err := errors.Join(o.Metrics.Register(metrics{states}), o.Metrics.Register(conditionMetrics{mgr.GetClient(), o.Namespace, mgr.Elected()}))
		if err != nil {
			return err
		}
	}
	return addReconcilers(ctx, mgr, &o, states)
}

// addReconcilers connects the reconcilers and the collector, and adds them to a manager.
func addReconcilers(ctx context.Context, mgr ctrl.Manager, o *Options, states *poolCache) error {
	recorder := &eventWriter{client: mgr.GetClient(), log: mgr.GetLogger().WithName("events")}
	policyRequests := &requestSource{}
	poolRequests := &requestSource{}
	pool := poolReconcilerFor(mgr, o, states, recorder, policyRequests, poolRequests)
	objects, err := dynamic.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	pool.endpoints = newEndpointWatch(objects, mgr.GetLogger().WithName("endpoints"), poolRequests)
	policy := &policyReconciler{
		client:    mgr.GetClient(),
		statuses:  &statusWriter{client: mgr.GetClient()},
		namespace: o.Namespace,
		cache:     states,
		events:    recorder,
		now:       o.Now,
		decoder:   decoderOf(mgr.GetCache()),
		announced: map[types.NamespacedName]policyVersion{},
	}
	gateways := &gatewayReconciler{
		client: mgr.GetClient(), namespace: o.Namespace, live: mgr.GetAPIReader(),
		cache: states, policyRequests: policyRequests, poolRequests: poolRequests, now: o.Now,
	}
	misplaced := &misplacedPoolReconciler{mgr.GetClient(), o.Namespace, recorder, o.Now}
	access := &accessReconciler{mgr.GetClient(), pool.applier, o.Namespace, map[string]appliedObjects{}}
	if o.DefaultPool {
		keeper := &defaultPoolKeeper{
			client: mgr.GetClient(), namespace: o.Namespace, spec: o.DefaultPoolSpec,
			events: recorder, log: mgr.GetLogger().WithName("default-pool"),
		}
		if err := errors.Join(keeper.last.watch(ctx, mgr.GetCache(), o.Namespace), mgr.Add(keeper)); err != nil {
			return err
		}
	}
	return errors.Join(mgr.Add(pool.collector), mgr.Add(pool.endpoints), pool.setup(mgr, o.Namespace, poolRequests), policy.setup(mgr, policyRequests),
		gateways.setup(ctx, mgr, o), misplaced.setup(mgr), access.setup(mgr))
}

// poolReconcilerFor returns the reconciler of pools, with its collector.
func poolReconcilerFor(mgr ctrl.Manager, o *Options, states *poolCache, recorder *eventWriter, policyRequests, poolRequests *requestSource) *poolReconciler {
	clients := newClients(o.HTTP, &stateToken{create: observerTokens(mgr.GetClient(), o.Namespace), now: o.Now})
	collector := &collector{
		namespace:      o.Namespace,
		cache:          states,
		discover:       o.Discover,
		fetch:          clients.fetch,
		now:            o.Now,
		policyRequests: policyRequests,
		poolRequests:   poolRequests,
		log:            mgr.GetLogger().WithName("collector"),
		commands:       make(chan command),
	}
	return &poolReconciler{
		client:         mgr.GetClient(),
		statuses:       &statusWriter{client: mgr.GetClient()},
		publisher:      &publisher{client: mgr.GetClient(), live: mgr.GetAPIReader()},
		applier:        &applier{client: mgr.GetClient(), live: mgr.GetAPIReader(), image: o.Image, pullPolicy: o.PullPolicy, random: rand.Reader},
		cache:          states,
		collector:      collector,
		clients:        clients,
		policyRequests: policyRequests,
		events:         recorder,
		now:            o.Now,
		memory:         map[string]*poolMemory{},
	}
}

// specChanges selects updates with a new generation, with another object of the same name, or with the limits of an outline.
var specChanges = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return e.ObjectOld.GetGeneration() != e.ObjectNew.GetGeneration() || e.ObjectOld.GetUID() != e.ObjectNew.GetUID() ||
		isOutline(e.ObjectOld) != isOutline(e.ObjectNew)
}}

// notOnlyStatus selects updates that change more than the status. Kinds without a generation
// pass always.
var notOnlyStatus = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return e.ObjectNew.GetGeneration() == 0 || e.ObjectOld.GetGeneration() != e.ObjectNew.GetGeneration() ||
		!maps.Equal(e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels())
}}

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
func (r *poolReconciler) setup(mgr ctrl.Manager, namespace string, requests *requestSource) error {
	toPool := func(_ context.Context, o client.Object) []reconcile.Request {
		name := o.(*v1alpha1.RateLimitPolicy).Pool()
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: namespace, Name: name}}}
	}
	pool := ctrl.NewControllerManagedBy(mgr).
		For(&v1alpha1.EnforcerPool{}, builder.WithPredicates(specChanges, in(namespace))).
		Owns(&corev1.ConfigMap{}).
		Owns(&corev1.Secret{}, builder.OnlyMetadata)
	for _, o := range workload.Kinds() {
		switch o.(type) {
		case *appsv1.Deployment, *appsv1.StatefulSet:
			pool.Owns(o)
		case *autoscalingv2.HorizontalPodAutoscaler:
			pool.Owns(o, builder.WithPredicates(scalingChanges))
		default:
			pool.Owns(o, builder.OnlyMetadata, builder.WithPredicates(notOnlyStatus))
		}
	}
	return pool.
		Watches(&v1alpha1.RateLimitPolicy{}, handler.EnqueueRequestsFromMapFunc(toPool), builder.WithPredicates(specChanges)).
		WatchesMetadata(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(poolsThatMount(r.client, "Secret"))).
		WatchesMetadata(&corev1.Secret{}, handler.Funcs{DeleteFunc: enqueuePoolOfSecret}).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(poolsThatMount(r.client, "ConfigMap"))).
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(poolOfPod), builder.WithPredicates(podChanges)).
		WatchesMetadata(&corev1.Namespace{}, handler.EnqueueRequestsFromMapFunc(r.poolsThatRead), builder.WithPredicates(predicate.Or[client.Object](predicate.LabelChangedPredicate{}, predicate.AnnotationChangedPredicate{}))).
		WatchesRawSource(requests).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: 2,
			// The default grows to 17 minutes. A guest's Secret that cannot be written would delay the deadline of a rotation so long.
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](5*time.Millisecond, copyInterval),
		}).
		Complete(r)
}

// setup adds the controller of policies to a manager. It reconciles a policy when its spec
// changes, when its pool is created or deleted, and when it is enqueued because of a new result
// or observation.
func (r *policyReconciler) setup(mgr ctrl.Manager, requests *requestSource) error {
	createdOrDeleted := predicate.Funcs{
		UpdateFunc: func(event.UpdateEvent) bool { return false },
	}
	return ctrl.NewControllerManagedBy(mgr).
		For(&v1alpha1.RateLimitPolicy{}, builder.WithPredicates(specChanges)).
		Watches(&v1alpha1.EnforcerPool{}, handler.EnqueueRequestsFromMapFunc(r.policiesOfPool), builder.WithPredicates(createdOrDeleted, in(r.namespace))).
		WatchesRawSource(requests).
		WithOptions(controller.Options{MaxConcurrentReconciles: maxStatusWriters, UsePriorityQueue: new(true)}).
		Complete(r)
}

// policiesOfPool returns a request for each policy of a pool.
func (r *policyReconciler) policiesOfPool(ctx context.Context, pool client.Object) []reconcile.Request {
	var list v1alpha1.RateLimitPolicyList
	if err := r.client.List(ctx, &list, client.MatchingFields{poolField: pool.GetName()}, client.UnsafeDisableDeepCopy); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "Cannot list the policies of a pool", "pool", pool.GetName())
		return nil
	}
	requests := make([]reconcile.Request, len(list.Items))
	for i := range list.Items {
		requests[i].NamespacedName = client.ObjectKeyFromObject(&list.Items[i])
	}
	return requests
}
