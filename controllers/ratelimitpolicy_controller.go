package controllers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// policyReconciler writes the status of policies. Other parts of the manager check the policies
// and poll the enforcers: it reads their results from the cache.
type policyReconciler struct {
	client    client.Client
	statuses  *statusWriter
	namespace string // of the pools
	cache     *poolCache
	decoder   *policyDecoder
	events    events.EventRecorder
	now       func() time.Time

	mu        sync.Mutex
	announced map[types.NamespacedName]policyVersion // last versions with an event Programmed
}

// Reconcile writes the status of a policy if it changed.
func (r *policyReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var policy v1alpha1.RateLimitPolicy
	if err := r.client.Get(ctx, req.NamespacedName, &policy); apierrors.IsNotFound(err) {
		r.forget(req.NamespacedName)
		return ctrl.Result{}, nil
	} else if err != nil {
		return ctrl.Result{}, err
	}
	if r.statuses.isStale(&policy) {
		return ctrl.Result{RequeueAfter: cacheDelay}, nil
	}
	facts, known, err := r.gather(ctx, &policy)
	if err != nil || !known {
		return ctrl.Result{}, err
	}
	before := policy.Status
	policy.Status = policyStatus(&policy, facts, r.now())
	result := ctrl.Result{RequeueAfter: toHealthCheck(policy.Status.Conditions, r.now())}
	if isOutline(&policy) {
		result.RequeueAfter = soonest(result.RequeueAfter, outlineInterval)
		if r.decoder.hasRoomFor(req.NamespacedName) && before.ObservedGeneration == policy.Generation {
			policy.Status.ObservedGeneration = -1 // the event of this write has the limits
		}
	}
	if equality.Semantic.DeepEqual(before, policy.Status) {
		return result, nil
	}
	if again, err := r.statuses.write(ctx, &policy, policy.Status); err != nil || again > 0 {
		return ctrl.Result{RequeueAfter: again}, client.IgnoreNotFound(err)
	}
	r.recordEvents(&policy, &before, &facts.outcome)
	return result, nil
}

// gather returns the facts for the status of a policy. They are not known before this generation
// is checked, its targets are looked up, and the enforcers are polled. The status stays unchanged
// until then, and each of these steps enqueues the policy.
func (r *policyReconciler) gather(ctx context.Context, policy *v1alpha1.RateLimitPolicy) (facts policyFacts, known bool, err error) {
	name := client.ObjectKeyFromObject(policy)
	facts = policyFacts{
		pool:      types.NamespacedName{Namespace: r.namespace, Name: policy.Pool()},
		movedFrom: r.cache.movedFrom(name, policy.UID, policy.Generation),
	}
	plan := r.cache.lastPlan().Policies[name]
	if len(policy.Spec.TargetRefs) > 0 {
		if plan.UID != policy.UID || plan.Generation != policy.Generation {
			return facts, false, nil
		}
		facts.ancestors = plan.Ancestors
	}
	var pool v1alpha1.EnforcerPool
	if err := r.client.Get(ctx, facts.pool, &pool); apierrors.IsNotFound(err) {
		return facts, true, nil
	} else if err != nil {
		return facts, false, err
	}
	facts.poolExists = true
	facts.poolReconciles = meta.IsStatusConditionTrue(pool.Status.Conditions, v1alpha1.ConditionReconciling)
	facts.defaults = pool.Spec.Defaults

	state := r.cache.get(facts.pool.Name)
	if state.result == nil || state.observation == nil {
		return facts, false, nil
	}
	result := state.result.of(name)
	if result.uid != policy.UID || result.generation != policy.Generation {
		return facts, false, nil
	}
	facts.outcome = result.outcome
	facts.omittedRoute = result.omittedRoute
	if plan.ReadsRoute { // route.* is empty for the requests of an omitted route
		facts.omittedRoute = cmp.Or(result.omittedRoute, result.omittedBelow)
	}
	facts.removedQuotas = result.removedQuotas
	facts.pause = result.pause
	facts.suspendedBans = result.suspendedBans
	facts.endedOverrides = result.endedOverrides
	facts.lacksStorage = result.lacksStorage
	facts.publishError = result.publishError
	facts.following = result.following
	facts.records = result.records
	facts.trafficInputs = state.observation.trafficOf(name, result.uid, result.table)
	for _, e := range state.observation.enforcersOf(name, nil) {
		o := policyObservation{name: e.name, version: e.version, problem: e.problem, rejected: e.rejected}
		if e.runs.uid == policy.UID {
			o.generation = e.runs.generation
			o.differs = e.runs.differsFrom(result.version) && !slices.Contains(facts.following.earlier, e.runs.digest)
		}
		facts.enforcers = append(facts.enforcers, o)
	}
	return facts, true, nil
}

// recordEvents writes an event when the condition Accepted changes, and when all enforcers run a
// generation for the first time. Enforcers that come and go cause events of the pool only.
func (r *policyReconciler) recordEvents(policy *v1alpha1.RateLimitPolicy, before *v1alpha1.RateLimitPolicyStatus, outcome *assemble.Outcome) {
	accepted := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionAccepted)
	was := meta.FindStatusCondition(before.Conditions, v1alpha1.ConditionAccepted)
	fine := accepted.Status == metav1.ConditionTrue && outcome.Warning == ""
	if was == nil && !fine || was != nil && (was.Status != accepted.Status || was.Reason != accepted.Reason || was.Message != accepted.Message) {
		kind := corev1.EventTypeWarning
		if fine {
			kind = corev1.EventTypeNormal
		}
		r.events.Eventf(policy, nil, kind, accepted.Reason, "Check", "%s", shorten(accepted.Message, maxEventNote))
	}
	r.recordMove(policy, before)
	r.recordWarning(policy, before)
	programmed := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionProgrammed)
	if programmed.Status == metav1.ConditionTrue && r.markAnnounced(policy) && !programmedBefore(policy, before) {
		r.events.Eventf(policy, nil, corev1.EventTypeNormal, programmed.Reason, "Program", "%s", shorten(programmed.Message, maxEventNote))
	}
}

// programmedBefore reports whether the last status already had Programmed for this generation.
// Then the event was written by an earlier manager.
func programmedBefore(policy *v1alpha1.RateLimitPolicy, before *v1alpha1.RateLimitPolicyStatus) bool {
	was := meta.FindStatusCondition(before.Conditions, v1alpha1.ConditionProgrammed)
	return was != nil && was.Status == metav1.ConditionTrue && was.ObservedGeneration == policy.Generation
}

// markAnnounced stores that this generation has its event Programmed. It reports whether that is
// new.
func (r *policyReconciler) markAnnounced(policy *v1alpha1.RateLimitPolicy) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	name := client.ObjectKeyFromObject(policy)
	version := policyVersion{uid: policy.UID, generation: policy.Generation}
	if r.announced[name] == version {
		return false
	}
	r.announced[name] = version
	return true
}

func (r *policyReconciler) forget(name types.NamespacedName) {
	r.statuses.forget(name)
	r.cache.forgetMove(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.announced, name)
}
