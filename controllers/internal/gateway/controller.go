package gateway

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
)

const (
	// targetsField indexes the policies that have targets, with the value hasTargets.
	targetsField, hasTargets = "spec.targetRefs", "true"

	// planInterval is the shortest time between two plans. Each covers all routes and targets, so a thousand routes
	// that are applied in a row make some plans, not a thousand.
	planInterval = 100 * time.Millisecond

	// refusalInterval is the time between two plans while a hook waits for the end of a rollout.
	refusalInterval = 2 * time.Second
)

// allGateways is the only request of the gatewayReconciler.
var allGateways = types.NamespacedName{Name: "all"}

// gatewayReconciler writes the hooks of all Gateways and routes. It stores a plan with their state in the cache, and
// enqueues the pools and policies whose part of it changes.
type gatewayReconciler struct {
	client         client.Reader
	namespace      string // of the pools
	clusterDomain  string
	grpc, http     attach.Address // of the default pool, if they are not those of its Service
	live           client.Reader  // without a cache, for certificates
	watches        *gatewayWatches
	hooks          *hookWriter
	cache          *poolcache.Cache
	policyRequests *kube.RequestSource
	poolRequests   *kube.RequestSource
	now            func() time.Time

	planner   attach.Planner
	plannedAt time.Time
	guards    map[types.UID]attach.Guards // that any enforcer of a pool may have
}

// Setup adds the controller of hooks to a manager. It reconciles when the spec of a pool or of a policy with
// targets changes, when the certificate of a pool changes, and after each change of a watched object.
// The addresses are HOST:PORT of the default pool, or "" for its Service.
func Setup(ctx context.Context, mgr ctrl.Manager, s poolcache.Shared, grpcAddress, httpAddress string) error {
	r := &gatewayReconciler{
		client: mgr.GetClient(), namespace: s.Namespace, clusterDomain: clusterDomain(), live: mgr.GetAPIReader(),
		cache: s.Cache, policyRequests: s.PolicyRequests, poolRequests: s.PoolRequests, now: s.Now,
	}
	requests := &kube.RequestSource{First: []types.NamespacedName{allGateways}} // without pools and policies, hooks may still be left
	var err error
	if r.grpc, err = parseAddress(grpcAddress); err != nil {
		return err
	}
	if r.http, err = parseAddress(httpAddress); err != nil {
		return err
	}
	objects, err := dynamic.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	r.watches = newGatewayWatches(objects, mgr.GetLogger().WithName("gateways"), func() { requests.Enqueue(allGateways) })
	r.hooks = &hookWriter{client: objects, namespace: r.namespace, now: r.now, applied: map[attach.Key]appliedHook{}, attempts: map[attach.Key]*attempt{}}
	err = mgr.GetFieldIndexer().IndexField(ctx, &v1alpha1.RateLimitPolicy{}, targetsField, func(o client.Object) []string {
		if len(o.(*v1alpha1.RateLimitPolicy).Spec.TargetRefs) == 0 {
			return nil
		}
		return []string{hasTargets}
	})
	if err != nil {
		return err
	}
	toAll := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		if p, ok := o.(*v1alpha1.RateLimitPolicy); ok && len(p.Spec.TargetRefs) == 0 {
			return nil
		}
		return []reconcile.Request{{NamespacedName: allGateways}}
	})
	return errors.Join(mgr.Add(r.watches), ctrl.NewControllerManagedBy(mgr).Named("gateways").
		Watches(&v1alpha1.EnforcerPool{}, toAll, builder.WithPredicates(kube.SpecChanges, kube.InNamespace(r.namespace))).
		Watches(&v1alpha1.RateLimitPolicy{}, toAll, builder.WithPredicates(kube.SpecChanges)).
		Watches(&corev1.Pod{}, toAll, builder.WithPredicates(kube.InNamespace(r.namespace), predicate.LabelChangedPredicate{})).
		WatchesMetadata(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(r.ifCertificate)).
		WatchesRawSource(requests).
		Complete(r))
}

// ifCertificate returns the request if a pool mounts a Secret, which may have its certificate.
func (r *gatewayReconciler) ifCertificate(ctx context.Context, secret client.Object) []reconcile.Request {
	if len(kube.PoolsThatMount(r.client, "Secret")(ctx, secret)) == 0 {
		return nil
	}
	return []reconcile.Request{{NamespacedName: allGateways}}
}

// parseAddress reads HOST:PORT, or "".
func parseAddress(text string) (attach.Address, error) {
	if text == "" {
		return attach.Address{}, nil
	}
	host, port, _ := net.SplitHostPort(text)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || host == "" || number == 0 {
		return attach.Address{}, fmt.Errorf("the address for hooks is %q: write HOST:PORT, such as 127.0.0.1:8081", text)
	}
	return attach.Address{Host: host, Port: int(number)}, nil
}

// Reconcile makes a plan for the whole cluster, and deletes the hooks that it does not need.
func (r *gatewayReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	if wait := planInterval - r.now().Sub(r.plannedAt); wait > 0 {
		return ctrl.Result{RequeueAfter: wait}, nil
	}
	cluster, err := r.poolsAndPolicies(ctx)
	if err != nil || !r.watches.fill(cluster) {
		return ctrl.Result{}, err // the first answer for each kind starts another pass
	}
	writer := r.hooks.begin(ctx, cluster.Hooks)
	plan := r.planner.Plan(cluster, writer)
	policies, pools := r.cache.SetPlan(plan)
	r.policyRequests.Enqueue(policies...)
	for _, pool := range pools {
		r.poolRequests.Enqueue(types.NamespacedName{Namespace: r.namespace, Name: pool})
	}
	r.watches.setNeeded(plan.HookKinds)
	r.plannedAt = r.now()
	again := writer.end()
	if slices.ContainsFunc(cluster.Pools, func(p attach.Pool) bool { return p.Former.Union(p.Guards()) != p.Guards() }) {
		again = kube.Soonest(again, refusalInterval)
	}
	return ctrl.Result{RequeueAfter: again}, nil
}

// isRolledOut reports whether all enforcers of a pool match its spec. With spec.serviceName the manager cannot tell, and assumes so.
func isRolledOut(pool *v1alpha1.EnforcerPool) bool {
	c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionProgressing)
	return !pool.BuiltByOperator() || c != nil && c.Reason == v1alpha1.ReasonRolledOut && c.ObservedGeneration == pool.Generation
}

// hasIstioSidecar reads the label by which Istio itself chooses mTLS for a pod.
func hasIstioSidecar(pod client.Object) bool {
	return pod.GetLabels()["security.istio.io/tlsMode"] == "istio"
}

// poolsAndPolicies returns a cluster with the pools, and the policies that have targets.
func (r *gatewayReconciler) poolsAndPolicies(ctx context.Context) (*attach.Cluster, error) {
	var pools v1alpha1.EnforcerPoolList
	if err := r.client.List(ctx, &pools, client.InNamespace(r.namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the pools: %w", err)
	}
	var policies v1alpha1.RateLimitPolicyList
	if err := r.client.List(ctx, &policies, client.MatchingFields{targetsField: hasTargets}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the policies with targets: %w", err)
	}
	var pods corev1.PodList
	if err := r.client.List(ctx, &pods, client.InNamespace(r.namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the pods of the pools: %w", err)
	}
	cluster := &attach.Cluster{Policies: policies.Items}
	guards := map[types.UID]attach.Guards{}
	for i := range pools.Items {
		pool := attach.Pool{EnforcerPool: &pools.Items[i], ClusterDomain: r.clusterDomain}
		if !pool.DeletionTimestamp.IsZero() {
			continue
		}
		if pool.Spec.TLS != nil && len(pool.Spec.Gateways) > 0 {
			var err error
			if pool.CA, err = r.authorityOf(ctx, pool.EnforcerPool); err != nil {
				return nil, err
			}
		}
		inPool := func(p corev1.Pod) bool { return p.Labels[v1alpha1.LabelPool] == pool.Name }
		pool.HasPods = slices.ContainsFunc(pods.Items, inPool)
		pool.HasIstioSidecars = slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return inPool(p) && hasIstioSidecar(&p) })
		if pool.Name == v1alpha1.DefaultPool {
			pool.GRPC = r.grpc
			pool.HTTP = r.http
		}
		if !isRolledOut(pool.EnforcerPool) {
			pool.Former = r.guards[pool.UID]
		}
		cluster.Pools = append(cluster.Pools, pool)
		guards[pool.UID] = pool.Former.Union(pool.Guards())
	}
	r.guards = guards
	return cluster, nil
}

// authorityOf returns the PEM certificates that verify the enforcers of a pool, or "" if its Secret is not usable.
// A hook is not a Secret, so a private key in the same PEM text is left out.
func (r *gatewayReconciler) authorityOf(ctx context.Context, pool *v1alpha1.EnforcerPool) (string, error) {
	roots, _, err := kube.ReadRoots(ctx, r.live, pool)
	if certificate := (*kube.CertificateError)(nil); err != nil && !errors.As(err, &certificate) {
		return "", fmt.Errorf("read the certificate of pool %s: %w", pool.Name, err)
	}
	var text []byte
	for block, rest := pem.Decode(roots); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			text = append(text, pem.EncodeToMemory(block)...)
		}
	}
	return string(text), nil
}
