package policy

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// policyFacts is the input of policyStatus, besides the policy.
type policyFacts struct {
	pool         types.NamespacedName
	poolExists   bool
	defaults     *v1alpha1.LimitDefaults  // of the pool
	outcome      assemble.Outcome         // of this generation; only if the pool exists
	publishError string                   // why the newest document is not published; "" if it is
	enforcers    []policyObservation      // ready enforcers of the pool
	movedFrom    string                   // the pool that enforced the policy until this generation; "" for none
	ancestors    []attach.Ancestor        // of its targets
	omittedRoute string                   // a route that the policy needs and that does not fit into the document, or ""
	records      []poolcache.LimitRecords // of the version in force
	following    poolcache.Following      // of this generation
	observe.TrafficInputs

	removedQuotas, pause, suspendedBans, endedOverrides string // as in poolcache.PolicyResult

	lacksStorage   bool // the pool has its counts only in memory
	openToPods     bool // every pod may charge the pool
	poolTerminates bool // so it does not exist for this generation
	poolReconciles bool // for example during a rollout
}

// policyObservation is the state of a policy at one enforcer.
type policyObservation struct {
	name       string
	version    string // of its program
	problem    string // why its state is unknown; "" if it is known
	rejected   string // why it rejected a newer document; "" if it did not
	generation int64  // the one that it runs; 0 for none
	differs    bool   // it runs that generation with other settings than published
}

// policyStatus returns the status of a policy. It keeps the conditions of other writers.
func policyStatus(policy *v1alpha1.RateLimitPolicy, f policyFacts, now time.Time) v1alpha1.RateLimitPolicyStatus {
	status := *policy.Status.DeepCopy()
	status.ObservedGeneration = policy.Generation
	status.Domain = f.outcome.Domain
	if !f.poolExists {
		f.outcome = assemble.Outcome{}
		f.enforcers = nil
		f.Usage = nil
		status.Domain = ""
	}
	status.Enforcers = kube.EnforcerCount(f.runningCount(policy.Generation), len(f.enforcers))
	f.setUsage(policy, &status)

	accepted := f.acceptedCondition()
	if accepted.Status != metav1.ConditionTrue && f.outcome.InForce != 0 {
		status.Enforcers.Summary += fmt.Sprintf(" (last good: %d)", f.runningCount(f.outcome.InForce))
	}
	programmed := f.programmedCondition(policy.Generation, accepted)
	if programmed.Status == metav1.ConditionTrue {
		programmed.Message += f.roomAdvice(policy.Spec.Limits) + f.sharingAdvice(policy.Spec.Limits) + f.chargeAdvice(policy.Spec.Limits) + f.storageAdvice(policy.Spec.Limits)
		programmed.Message += observe.NeverMatchedText(status.Limits)
	}
	programmed.Message += f.scopeAdvice()
	ready := readyCondition(accepted, programmed)
	table := f.setTable(&status)
	if len(table) > 0 && f.Table.Missing && ready.Status == metav1.ConditionTrue {
		ready = readyCondition(table...)
	}
	// A problem of a target comes first, because it lasts longer than a pending enforcer.
	if problem := f.setAncestors(&status, accepted, programmed, now); problem != nil && accepted.Status == metav1.ConditionTrue {
		ready = readyCondition(*problem)
	}
	warning := f.setWarning(policy.Spec.Limits, &status)
	if len(warning) > 0 && ready.Status == metav1.ConditionTrue {
		ready.Message += "; see the condition Warning"
	}
	all := append(f.setMoved(&status.Conditions, policy.Generation), accepted, programmed, ready)
	all = slices.Concat(all, table, f.setValuesMissing(&status.Conditions), warning)
	kube.SetConditions(&status.Conditions, policy.Generation, now, all...)
	kube.SetHealth(&status.Conditions, policy.Generation, now, f.obstacle(ready))
	return status
}

func (f *policyFacts) acceptedCondition() metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionFalse, Reason: f.outcome.Reason, Message: f.outcome.Message}
	switch {
	case f.poolTerminates:
		c.Reason = v1alpha1.ReasonTerminating
		c.Message = fmt.Sprintf("EnforcerPool %s is being deleted, and no longer takes changes: let that finish and create it again, or name another one in spec.poolRef", f.pool.Name)
	case !f.poolExists:
		c.Reason = v1alpha1.ReasonPoolNotFound
		c.Message = fmt.Sprintf("EnforcerPool %s does not exist in namespace %s: create it, or name another one in spec.poolRef", f.pool.Name, f.pool.Namespace)
	case f.outcome.Reason == v1alpha1.ReasonAccepted:
		c.Status = metav1.ConditionTrue
	}
	return c
}

func (f *policyFacts) programmedCondition(generation int64, accepted metav1.Condition) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionProgrammed, Status: metav1.ConditionFalse}
	switch {
	case f.poolTerminates:
		c.Reason = v1alpha1.ReasonNotAccepted
		c.Message = "the remaining enforcers of its pool keep the last published version, if any"
	case !f.poolExists:
		c.Reason = v1alpha1.ReasonNotAccepted
		c.Message = "nothing enforces this policy: its pool does not exist"
	case accepted.Status != metav1.ConditionTrue && f.outcome.InForce == 0:
		c.Reason = v1alpha1.ReasonNotAccepted
		c.Message = "no version of this policy is in force"
	case accepted.Status != metav1.ConditionTrue:
		c.Reason = v1alpha1.ReasonNotAccepted
		c.Message = "the last good version stays in force: " + f.summary(f.outcome.InForce)
	case f.omittedRoute != "":
		c.Reason = v1alpha1.ReasonBudgetExceeded
		c.Message = fmt.Sprintf("the Gateways of pool %s have too many routes, so enforcers do not know %s, and its requests can escape this policy: move some Gateways to another pool, or attach policies only to the routes that need them", f.pool.Name, f.omittedRoute)
	case len(f.enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = fmt.Sprintf("pool %s has no ready enforcer", f.pool.Name)
	case f.publishError != "":
		c.Reason = v1alpha1.ReasonPending
		c.Message = fmt.Sprintf("the document of pool %s is not published: %s", f.pool.Name, f.publishError)
	case f.runningCount(generation) < len(f.enforcers):
		c.Reason = v1alpha1.ReasonPending
		c.Message = f.summary(generation)
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonProgrammed
		c.Message = f.summary(generation)
	}
	return c
}

// readyCondition is True if all other conditions are. Otherwise it has the reason and the message
// of the first one that is not.
func readyCondition(others ...metav1.Condition) metav1.Condition {
	ready := metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonReady}
	for _, c := range others {
		ready.Message = c.Message
		if c.Status != metav1.ConditionTrue {
			ready.Status = metav1.ConditionFalse
			ready.Reason = c.Reason
			break
		}
	}
	return ready
}

// runningCount returns the number of enforcers that run a generation.
func (f *policyFacts) runningCount(generation int64) int {
	n := 0
	for _, e := range f.enforcers {
		if e.runs(generation) {
			n++
		}
	}
	return n
}

// summary describes how many enforcers run a generation, and why the others do not.
func (f *policyFacts) summary(generation int64) string {
	text := fmt.Sprintf("generation %d runs on %d of %d enforcers", generation, f.runningCount(generation), len(f.enforcers))
	var others []string
	for _, e := range f.enforcers {
		if !e.runs(generation) {
			others = append(others, e.mismatch())
		}
	}
	if len(others) > 0 {
		text += "; " + kube.Enumerate(others)
	}
	return text
}

// runs reports whether an enforcer runs a generation as it is published.
func (e *policyObservation) runs(generation int64) bool {
	return e.generation == generation && !e.differs
}

// mismatch describes why an enforcer does not run a generation.
func (e *policyObservation) mismatch() string {
	switch {
	case e.problem != "":
		return e.name + " " + e.problem
	case e.rejected != "":
		return e.name + " rejects the document: " + kube.Shorten(e.rejected, kube.MaxRejection)
	case e.differs:
		return e.name + " runs it with other settings: " + observe.WhyDifferent(e.version)
	case e.generation != 0:
		return fmt.Sprintf("%s runs generation %d", e.name, e.generation)
	default:
		return e.name + " does not run it yet"
	}
}

// setUsage sets the usage in the status. Without a newer measurement the last one stays, also
// after a restart of the manager. A policy that no enforcer runs has no usage.
func (f *policyFacts) setUsage(policy *v1alpha1.RateLimitPolicy, status *v1alpha1.RateLimitPolicyStatus) {
	shown := *status
	status.Limits = nil
	status.AdmittedPerSecond = nil
	status.LimitedPerSecond = nil
	status.WouldDenyPerSecond = nil
	if f.outcome.InForce == 0 || len(f.enforcers) == 0 {
		return
	}
	var admitted, limited, wouldDeny int64
	hasTrial := false
	for name, l := range countedLimits(policy.Spec.Limits) {
		status.Limits = append(status.Limits, f.withEndpoints(f.withRecords(f.usageOf(name, shown.Limits))))
		calls := f.measured(name)
		switch {
		case f.defaults.ModeOf(l) == v1alpha1.ModeShadow:
			hasTrial = true
			wouldDeny += calls.LimitedCalls
		case f.pause != "":
			hasTrial = true
			admitted += calls.AdmittedCalls
			wouldDeny += calls.LimitedCalls
		default:
			admitted += calls.AdmittedCalls
			limited += calls.LimitedCalls
		}
	}
	latest := func(now, before *int64) *int64 {
		if f.Usage == nil && before != nil {
			return before
		}
		return now
	}
	status.AdmittedPerSecond = latest(&admitted, shown.AdmittedPerSecond)
	status.LimitedPerSecond = latest(&limited, shown.LimitedPerSecond)
	if hasTrial {
		status.WouldDenyPerSecond = latest(&wouldDeny, shown.WouldDenyPerSecond)
	}
}

// countedLimits yields each limit with its name, and a limit with credits once more with theirs.
func countedLimits(limits []v1alpha1.Limit) iter.Seq2[string, *v1alpha1.Limit] {
	return func(yield func(string, *v1alpha1.Limit) bool) {
		for i := range limits {
			l := &limits[i]
			if !yield(l.Name, l) || l.Credits != nil && !yield(policy.CreditsName(l.Name), l) {
				return
			}
		}
	}
}

// measured returns the measured usage of a limit, or zeros.
func (f *policyFacts) measured(limit string) observe.LimitUsage {
	if i := slices.IndexFunc(f.Usage, func(u observe.LimitUsage) bool { return u.Name == limit }); i >= 0 {
		return f.Usage[i]
	}
	return observe.LimitUsage{Name: limit}
}

// usageOf returns the usage of a limit: the measured one or, before the first measurement, the
// one in the last status.
func (f *policyFacts) usageOf(limit string, shown []v1alpha1.LimitStatus) v1alpha1.LimitStatus {
	if i := slices.IndexFunc(shown, func(s v1alpha1.LimitStatus) bool { return s.Name == limit }); i >= 0 && f.Usage == nil {
		return shown[i]
	}
	u := f.measured(limit)
	return v1alpha1.LimitStatus{
		Name: limit, ActiveKeys: u.ActiveKeys, AdmittedPerSecond: u.Admitted, LimitedPerSecond: u.Limited,
		OverAdmission: percent(u.OverAdmitted), Full: u.Full, Waiting: u.Waiting, Shares: observe.SharesStatus(u.Shares), Matched: u.MatchedStatus(shown),
	}
}

// percent formats thousandths as a percentage, such as "1.2%".
func percent(perMille int64) string { return fmt.Sprintf("%d.%d%%", perMille/10, perMille%10) }

// withEndpoints returns the status of a limit with its current endpoints.
func (f *policyFacts) withEndpoints(status v1alpha1.LimitStatus) v1alpha1.LimitStatus {
	status.Endpoints = nil
	if e, ok := f.following.Limits[status.Name]; ok {
		status.Endpoints = &e
	}
	return status
}

// obstacle returns why a policy is not in force.
func (f *policyFacts) obstacle(ready metav1.Condition) kube.Obstacle {
	o := kube.ObstacleIn(ready)
	if o.Reason == v1alpha1.ReasonEnforcersTooOld && f.poolReconciles {
		o.Outlook = kube.WillEnd
	}
	return o
}

// withRecords returns the status of a limit with its current records, and with how it is counted.
func (f *policyFacts) withRecords(status v1alpha1.LimitStatus) v1alpha1.LimitStatus {
	status.Counting = ""
	status.Records = nil
	status.RecordsReason = ""
	if i := slices.IndexFunc(f.records, func(r poolcache.LimitRecords) bool { return r.Limit == status.Name }); i >= 0 {
		r := f.records[i]
		status.Counting = r.Counting.Text
		status.Records = &r.Kept
		status.RecordsReason = r.Reason
	}
	return status
}

// scopeAdvice says why Global limits count only within the pool. It returns the continuation of a message, or "".
func (f *policyFacts) scopeAdvice() string {
	if f.outcome.Apart == "" {
		return ""
	}
	return "; " + f.outcome.Apart
}

// setMoved sets the condition Moved after a policy got another pool. The condition stays until the
// next change of the policy.
func (f *policyFacts) setMoved(conditions *[]metav1.Condition, generation int64) (moved []metav1.Condition) {
	if f.movedFrom != "" {
		return []metav1.Condition{{
			Type: v1alpha1.ConditionMoved, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonPoolChanged,
			Message: fmt.Sprintf("pool %s no longer enforces this policy: let proxies ask the Service of pool %s, or change spec.poolRef back", f.movedFrom, f.pool.Name),
		}}
	}
	if c := meta.FindStatusCondition(*conditions, v1alpha1.ConditionMoved); c != nil && c.ObservedGeneration != generation {
		meta.RemoveStatusCondition(conditions, v1alpha1.ConditionMoved)
	}
	return nil
}
