package pool

import (
	"context"
	"crypto/x509"
	"errors"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// poolReconciler runs the enforcers of pools, publishes their policies, and writes the status of
// pools.
type poolReconciler struct {
	client         client.Client
	statuses       *kube.StatusWriter
	applier        *applier
	publisher      *publisher
	cache          *poolcache.Cache
	namespace      string // of the pools
	collector      polls
	clients        *observe.Clients
	endpoints      *endpointWatch
	policyRequests *kube.RequestSource
	events         events.EventRecorder
	now            func() time.Time

	counts sync.Map // the last *v1alpha1.CountsStatus by pool name, also of deleted pools

	accessProblems accessProblems

	mu     sync.Mutex
	memory map[string]*poolMemory // by pool name
}

// poolMemory is the state of a pool that the reconciler keeps between two passes. It needs no
// lock, because the work queue never runs two passes for the same pool.
type poolMemory struct {
	loaded      bool         // published has the content of the ConfigMaps
	published   *publication // nil: nothing is published
	publishedAt time.Time    // zero: not by this manager
	compiled    *assemble.Cache
	records     poolcache.RecordsByVersion                   // of published
	following   map[types.NamespacedName]poolcache.Following // of published
	applied     appliedObjects
	pace        pace
	expiry      time.Time // of the last certificate with an event CertificateExpires
	copied      keyCopies
	removals    removals
	nodeSearch  nodeSearch
}

// poolScope is the data of one pass. Its phases fill in the facts for the status.
type poolScope struct {
	pool        *v1alpha1.EnforcerPool
	memory      *poolMemory
	facts       poolFacts
	keys        keyProgress
	certificate *x509.Certificate // of the enforcers; nil without a usable one

	again time.Duration // until the next pass; 0 if only a change starts it
}

// wakeIn asks for another pass after d at the latest. With 0, it does nothing.
func (s *poolScope) wakeIn(d time.Duration) { s.again = kube.Soonest(s.again, d) }

// Reconcile applies the objects that run the enforcers of a pool, publishes the document with its
// policies, and writes its status. After an error the pass is repeated.
func (r *poolReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	s, result, err := r.newScope(ctx, req.NamespacedName)
	if s == nil {
		return result, err
	}
	s.facts.workloadError = r.reconcileWorkload(ctx, s)
	s.facts.publishError = r.reconcileDocument(ctx, s)
	r.checkCrowding(ctx, s)
	statusError := r.writeStatus(ctx, s) // it has the reason of an error too
	r.warnOfExpiry(s)
	if err := errors.Join(s.facts.workloadError, s.facts.publishError, s.facts.usageSecretsError, statusError); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: s.again}, nil
}

// newScope reads a pool and the last observation of its enforcers. It returns nil if there is
// nothing to do now: the pool is deleted, the cache is stale, or the last document is too recent.
func (r *poolReconciler) newScope(ctx context.Context, name types.NamespacedName) (*poolScope, ctrl.Result, error) {
	pool := &v1alpha1.EnforcerPool{}
	err := r.client.Get(ctx, name, pool)
	if apierrors.IsNotFound(err) {
		r.forget(ctx, name)
		return nil, ctrl.Result{}, nil
	}
	if err != nil {
		return nil, ctrl.Result{}, err
	}
	if r.statuses.IsStale(pool) {
		return nil, ctrl.Result{RequeueAfter: kube.CacheDelay}, nil
	}
	if !pool.DeletionTimestamp.IsZero() {
		result, err := r.reportTerminating(ctx, pool)
		return nil, result, err
	}
	memory := r.memoryOf(pool.Name)
	memory.removals.load(pool)
	if wait := memory.publishInterval() - r.now().Sub(memory.publishedAt); wait > 0 {
		return nil, ctrl.Result{RequeueAfter: wait}, nil
	}
	s := &poolScope{pool: pool, memory: memory, facts: poolFacts{unobserved: true, accessProblem: r.accessProblems.of(pool.Name)}}
	if o := r.cache.Get(pool.Name).Observation; o != nil {
		s.facts.unobserved = false
		s.facts.PoolInputs = o.PoolInputs
	}
	if plan := r.cache.LastPlan().Pools[pool.Name]; plan.UID == pool.UID {
		s.facts.gateways = &plan
	}
	return s, ctrl.Result{}, nil
}

// reconcileWorkload applies the objects that run the enforcers, and reads their state. After an
// error it continues with the next step.
func (r *poolReconciler) reconcileWorkload(ctx context.Context, s *poolScope) error {
	var applyErr, autoscalerErr, podsErr error
	users := keyUsers{enforcers: s.facts.Enforcers, guests: s.facts.Guests, now: r.now()}
	s.facts.workload, s.keys, applyErr = r.applier.applyAll(ctx, s.pool, s.memory.applied, &s.memory.pace, users)
	s.wakeIn(s.memory.pace.recheckIn)
	s.facts.heldBack = s.memory.pace.awaited
	s.facts.rotation = s.keys.rotation
	keysErr := r.copyKeys(ctx, s)
	s.wakeIn(s.toNextCopy())
	s.facts.usageSecretsError = r.applier.createUsageSecrets(ctx, s.pool) // after the keys, which need a quota on Secrets more
	certificate, trustErr := r.trustCertificates(ctx, s.pool)
	s.certificate = certificate
	s.facts.autoscaler, autoscalerErr = r.applier.autoscaler(ctx, s.pool)
	s.facts.podProblems, s.facts.terminating, podsErr = r.podProblems(ctx, s.pool)
	claims, claimsErr := r.applier.pendingClaims(ctx, s.facts.workload)
	s.facts.noVolumes = claimsProblem(claims)
	s.facts.postgresPoolName, _ = r.applier.postgresPoolName(ctx, s.pool) // applyErr has the error
	secretErr := r.applier.checkPostgresSecret(ctx, s.pool)
	return errors.Join(applyErr, keysErr, trustErr, secretErr, autoscalerErr, podsErr, claimsErr)
}

// memoryOf returns the memory of a pool, and creates it for a new pool.
func (r *poolReconciler) memoryOf(pool string) *poolMemory {
	r.mu.Lock()
	defer r.mu.Unlock()
	memory, ok := r.memory[pool]
	if !ok {
		memory = &poolMemory{compiled: assemble.NewCache(), applied: appliedObjects{}}
		r.memory[pool] = memory
	}
	return memory
}

// forget removes the state of a deleted pool. The API server deletes the objects that the pool
// owns. Enforcers that the operator does not run keep their last document.
func (r *poolReconciler) forget(ctx context.Context, pool types.NamespacedName) {
	r.collector.StopPolling(ctx, pool.Name)
	r.clients.Forget(pool.Name)
	r.endpoints.count(pool, nil)
	r.cache.Forget(pool.Name)
	r.statuses.Forget(pool)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.memory, pool.Name)
}
