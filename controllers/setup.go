package controllers

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/collect"
	"github.com/sluice-dev/sluice/controllers/internal/gateway"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/policy"
	"github.com/sluice-dev/sluice/controllers/internal/pool"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/process/discovery"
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
	cached[&corev1.ConfigMap{}] = cache.ByObject{Namespaces: own, Transform: kube.SlimConfigMap}
	cached[&discoveryv1.EndpointSlice{}] = cache.ByObject{Namespaces: own, Transform: cache.TransformStripManagedFields()}
	cached[&corev1.Pod{}] = cache.ByObject{Namespaces: own, Label: labels.NewSelector().Add(*hasPool), Transform: pool.SlimPod}
	return ctrl.Options{
		Scheme: kube.NewScheme(), Cache: cache.Options{ByObject: cached},
		NewCache: func(config *rest.Config, o cache.Options) (cache.Cache, error) {
			return kube.NewCache(namespace, config, o)
		},
	}, nil
}

// Setup adds the reconcilers and the collector to a manager. The manager must have the options
// of ManagerOptions.
func Setup(ctx context.Context, mgr ctrl.Manager, o Options) error {
	if o.Namespace == "" || o.Image == "" || o.Discover == nil {
		return errors.New("controllers: set Options.Namespace, Image and Discover")
	}
	if o.HTTP == nil {
		o.HTTP = observe.NewHTTPClient()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	err := mgr.GetFieldIndexer().IndexField(ctx, &v1alpha1.RateLimitPolicy{}, kube.PoolField, func(o client.Object) []string {
		return []string{o.(*v1alpha1.RateLimitPolicy).Pool()}
	})
	if err != nil {
		return err
	}
	states := poolcache.New()
	if o.Metrics != nil {
		err := errors.Join(o.Metrics.Register(metrics{states}), o.Metrics.Register(conditionMetrics{mgr.GetClient(), o.Namespace, mgr.Elected()}))
		if err != nil {
			return err
		}
	}
	return addReconcilers(ctx, mgr, &o, states)
}

// addReconcilers connects the reconcilers and the collector, and adds them to a manager.
func addReconcilers(ctx context.Context, mgr ctrl.Manager, o *Options, states *poolcache.Cache) error {
	s := poolcache.Shared{
		Namespace: o.Namespace, Cache: states, PolicyRequests: &kube.RequestSource{}, PoolRequests: &kube.RequestSource{},
		Events: kube.NewEventWriter(mgr), Now: o.Now,
	}
	enforcers := observe.ClientsFor(o.HTTP, mgr.GetClient(), o.Namespace, o.Now)
	collector := collect.New(s, o.Discover, enforcers, mgr.GetLogger().WithName("collector"))
	pools := &pool.Options{
		Shared: s, Collector: collector, Clients: enforcers,
		Image: o.Image, PullPolicy: o.PullPolicy, DefaultPool: o.DefaultPool, DefaultPoolSpec: o.DefaultPoolSpec,
	}
	return errors.Join(mgr.Add(collector), pool.Setup(ctx, mgr, pools), policy.Setup(mgr, s),
		gateway.Setup(ctx, mgr, s, o.HookGRPCAddress, o.HookHTTPAddress))
}
