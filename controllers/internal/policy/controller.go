package policy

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
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// policyReconciler writes the status of policies. Other parts of the manager check the policies
// and poll the enforcers: it reads their results from the cache.
type policyReconciler struct {
	client    client.Client
	statuses  *kube.StatusWriter
	namespace string // of the pools
	cache     *poolcache.Cache
	decoder   *kube.PolicyDecoder
	events    events.EventRecorder
	now       func() time.Time

	mu        sync.Mutex
	announced map[types.NamespacedName]observe.PolicyVersion // last versions with an event Programmed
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
	if r.statuses.IsStale(&policy) {
		return ctrl.Result{RequeueAfter: kube.CacheDelay}, nil
	}
	facts, known, err := r.gather(ctx, &policy)
	if err != nil || !known {
		return ctrl.Result{}, err
	}
	before := policy.Status
	policy.Status = policyStatus(&policy, facts, r.now())
	result := ctrl.Result{RequeueAfter: kube.ToHealthCheck(policy.Status.Conditions, r.now())}
	if kube.IsOutline(&policy) {
		result.RequeueAfter = kube.Soonest(result.RequeueAfter, kube.OutlineInterval)
		if r.decoder.HasRoomFor(req.NamespacedName) && before.ObservedGeneration == policy.Generation {
			policy.Status.ObservedGeneration = -1 // the event of this write has the limits
		}
	}
	if equality.Semantic.DeepEqual(before, policy.Status) {
		return result, nil
	}
	if again, err := r.statuses.Write(ctx, &policy, policy.Status); err != nil || again > 0 {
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
		movedFrom: r.cache.MovedFrom(name, policy.UID, policy.Generation),
	}
	plan := r.cache.LastPlan().Policies[name]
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
	if !pool.DeletionTimestamp.IsZero() && policy.Status.ObservedGeneration != policy.Generation { // no result will come
		facts.poolTerminates = true
		return facts, true, nil
	}
	facts.poolExists = true
	facts.poolReconciles = meta.IsStatusConditionTrue(pool.Status.Conditions, v1alpha1.ConditionReconciling)
	facts.defaults = pool.Spec.Defaults

	state := r.cache.Get(facts.pool.Name)
	if state.Result == nil || state.Observation == nil {
		return facts, false, nil
	}
	result := state.Result.Of(name)
	if result.UID != policy.UID || result.Generation != policy.Generation {
		return facts, false, nil
	}
	facts.outcome = result.Outcome
	facts.omittedRoute = result.OmittedRoute
	if plan.ReadsRoute { // route.* is empty for the requests of an omitted route
		facts.omittedRoute = cmp.Or(result.OmittedRoute, result.OmittedBelow)
	}
	facts.removedQuotas = result.RemovedQuotas
	facts.pause = result.Pause
	facts.suspendedBans = result.SuspendedBans
	facts.endedOverrides = result.EndedOverrides
	facts.lacksStorage = result.LacksStorage
	facts.openToPods = result.OpenToPods
	facts.publishError = result.PublishError
	facts.following = result.Following
	facts.records = result.Records
	facts.TrafficInputs = state.Observation.TrafficOf(name, result.UID, result.Table)
	for _, e := range state.Observation.EnforcersOf(name, nil) {
		o := policyObservation{name: e.Name, version: e.Version, problem: e.Problem, rejected: e.Rejected}
		if e.Runs.UID == policy.UID {
			o.generation = e.Runs.Generation
			o.differs = e.Runs.DiffersFrom(result.Version) && !slices.Contains(facts.following.Earlier, e.Runs.Digest)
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
		r.events.Eventf(policy, nil, kind, accepted.Reason, "Check", "%s", kube.Shorten(accepted.Message, kube.MaxEventNote))
	}
	r.recordMove(policy, before)
	r.recordWarning(policy, before)
	programmed := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionProgrammed)
	if programmed.Status == metav1.ConditionTrue && r.markAnnounced(policy) && !programmedBefore(policy, before) {
		r.events.Eventf(policy, nil, corev1.EventTypeNormal, programmed.Reason, "Program", "%s", kube.Shorten(programmed.Message, kube.MaxEventNote))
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
	version := observe.PolicyVersion{UID: policy.UID, Generation: policy.Generation}
	if r.announced[name] == version {
		return false
	}
	r.announced[name] = version
	return true
}

func (r *policyReconciler) forget(name types.NamespacedName) {
	r.statuses.Forget(name)
	r.cache.ForgetMove(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.announced, name)
}

// recordMove writes an event when a policy gets the condition Moved.
func (r *policyReconciler) recordMove(policy *v1alpha1.RateLimitPolicy, before *v1alpha1.RateLimitPolicyStatus) {
	moved := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionMoved)
	was := meta.FindStatusCondition(before.Conditions, v1alpha1.ConditionMoved)
	if moved != nil && (was == nil || was.ObservedGeneration != moved.ObservedGeneration) {
		r.events.Eventf(policy, nil, corev1.EventTypeWarning, moved.Reason, "Program", "%s", kube.Shorten(moved.Message, kube.MaxEventNote))
	}
}
