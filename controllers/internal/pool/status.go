package pool

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/configmap"
)

// settleTime is how long enforcers may take to load a new document before the pool is not ready.
// Without it, each change of a policy would make the pool unready for a moment.
const settleTime = 2 * time.Second

// poolFacts is the input of poolStatus, besides the pool.
type poolFacts struct {
	observe.PoolInputs

	pause         string                                 // see describePause
	workload      *workloadState                         // nil if it does not exist
	podProblems   []string                               // of the pods that are not ready
	terminating   int32                                  // pods of a StatefulSet that are being deleted
	heldBack      string                                 // see pace.awaited
	noVolumes     string                                 // why no claim of the pool has a volume, or ""
	autoscaler    *autoscalingv2.HorizontalPodAutoscaler // nil if it does not exist
	rotation      string                                 // last complete rotation of the gossip keys
	workloadError error                                  // why the objects of the pool do not match its spec, or are not known
	published     *publication                           // nil: nothing is published
	publishError  error                                  // why the newest document is not published
	settling      bool                                   // the document is younger than settleTime
	unobserved    bool                                   // this manager has not polled the enforcers yet
	gateways      *attach.PoolPlan                       // nil before the first plan; may be of an older generation

	usageSecretsError error  // why some Secrets for the checkpoints are missing
	accessProblem     string // why a Role for users or its binding is not as it should be, or ""

	postgresPoolName string // "" without a database, or if it is unknown
	removed          []v1alpha1.RemovedQuota

	counts    knownCounts
	hasQuotas bool
	crowding  string // see checkCrowding
}

// writeStatus writes the status of a pool if it changed.
func (r *poolReconciler) writeStatus(ctx context.Context, s *poolScope) error {
	f := &s.facts
	if f.unobserved && f.workloadError == nil && f.publishError == nil {
		return nil // the first observation of the enforcers starts another pass
	}
	f.published = s.memory.published
	f.removed = s.memory.removals.quotas
	if err := r.followCounts(ctx, s); err != nil {
		logf.FromContext(ctx).Error(err, "A restore of the cluster may reset quotas without a warning", "annotation", countsAnnotation)
	}
	if left := settleTime - r.now().Sub(s.memory.publishedAt); left > 0 && f.publishError == nil {
		f.settling = true
		s.wakeIn(left)
	}
	before := s.pool.Status
	s.pool.Status = poolStatus(s.pool, *f, r.now())
	s.keys.setCondition(s.pool, r.now())
	s.wakeIn(kube.ToHealthCheck(s.pool.Status.Conditions, r.now()))
	s.wakeIn(toEndOfLoss(f.counts.status, r.now()))
	if equality.Semantic.DeepEqual(before, s.pool.Status) {
		return nil
	}
	if retry, err := r.statuses.Write(ctx, s.pool, s.pool.Status); err != nil || retry > 0 {
		s.wakeIn(retry)
		return err
	}
	r.recordEvent(s.pool, before.Conditions)
	return nil
}

// recordEvent writes an event when the status or the reason of the condition Ready changes.
func (r *poolReconciler) recordEvent(pool *v1alpha1.EnforcerPool, before []metav1.Condition) {
	now := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady)
	was := meta.FindStatusCondition(before, v1alpha1.ConditionReady)
	if was != nil && was.Status == now.Status && was.Reason == now.Reason {
		return
	}
	kind := corev1.EventTypeWarning
	waits := now.Reason == v1alpha1.ReasonNoEnforcers || now.Reason == v1alpha1.ReasonUnavailable
	starts := waits && r.now().Sub(pool.CreationTimestamp.Time) < time.Minute
	if now.Status == metav1.ConditionTrue || starts || now.Reason == v1alpha1.ReasonRollingOut {
		kind = corev1.EventTypeNormal
	}
	r.events.Eventf(pool, nil, kind, now.Reason, "Publish", "%s", kube.Shorten(now.Message, kube.MaxEventNote))
}

// poolStatus returns the status of a pool. It keeps the conditions of other writers.
func poolStatus(pool *v1alpha1.EnforcerPool, f poolFacts, now time.Time) v1alpha1.EnforcerPoolStatus {
	status := *pool.Status.DeepCopy()
	status.ObservedGeneration = pool.Generation
	status.GossipKeyRotation = f.rotation
	status.PostgresPoolName = f.postgresPoolName
	status.RemovedQuotas = f.removed
	status.Counts = f.counts.status.DeepCopy()
	status.Advice = f.advice(pool)
	status.Document = nil
	if p := f.published; p != nil {
		status.Document = &v1alpha1.DocumentStatus{Digest: p.digest, Policies: int32(len(p.document.Policies)), Bytes: p.bytes}
	}
	lagging := f.lagging()
	if !f.unobserved { // otherwise the last known numbers stay
		status.Members = f.members()
		status.Enforcers = kube.EnforcerCount(len(f.Enforcers)-len(lagging), len(f.Enforcers))
		status.Guests = f.guestCount()
	}

	all := []metav1.Condition{f.publishedCondition()}
	status.Workload = nil
	status.Service = pool.Service()
	if pool.BuiltByOperator() {
		status.Workload = workloadStatus(pool, f.workload)
		status.Service = pool.FrontService()
		all = append(all, f.progressingCondition(pool), f.availableCondition(pool))
		if f.workload.complete() {
			status.Image = f.workload.image
		}
	} else {
		status.Image = ""
	}
	ready := f.readyCondition(all, lagging)
	all = append(append(all, ready), f.optionalConditions(pool)...)
	all = append(all, f.protectedCondition(pool))
	for _, kind := range []string{
		v1alpha1.ConditionProgressing, v1alpha1.ConditionAvailable, v1alpha1.ConditionScaling,
		v1alpha1.ConditionCountsStored, v1alpha1.ConditionGlobalLimitsShared,
	} {
		if !slices.ContainsFunc(all, func(c metav1.Condition) bool { return c.Type == kind }) {
			meta.RemoveStatusCondition(&status.Conditions, kind)
		}
	}
	kube.SetConditions(&status.Conditions, pool.Generation, now, all...)
	kube.SetHealth(&status.Conditions, pool.Generation, now, f.obstacle(pool, ready))
	f.setGateways(pool, &status, now)
	f.setWarning(pool, &status, now)
	return status
}

// optionalConditions returns the conditions that a pool has only at times: Scaling with an
// autoscaler, CountsStored with storage, and GlobalLimitsShared with a database.
func (f *poolFacts) optionalConditions(pool *v1alpha1.EnforcerPool) (all []metav1.Condition) {
	if c := scalingCondition(f.autoscaler); c != nil {
		all = append(all, *c)
	}
	if c := f.storedCondition(pool); c != nil {
		all = append(all, *c)
	}
	if c := f.sharedCondition(pool); c != nil {
		all = append(all, *c)
	}
	return all
}

func (f *poolFacts) publishedCondition() metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionPublished, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonPublishFailed}
	switch {
	case f.publishError != nil:
		c.Message = f.publishError.Error()
	case f.published == nil:
		c.Message = "no document is published yet"
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonPublished
		c.Message = "the document is in ConfigMap " + configmap.IndexName(f.published.document.Pool)
	}
	return c
}

// readyCondition is True if the other conditions are, and if every enforcer runs the published
// document and is connected to all others, and if no guest rejects it. Lagging describes the enforcers that do not run it.
func (f *poolFacts) readyCondition(parts []metav1.Condition, lagging []string) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse}
	for _, p := range parts {
		if p.Status != metav1.ConditionTrue || p.Reason == v1alpha1.ReasonRollingOut {
			c.Reason = p.Reason
			c.Message = p.Message
			return c
		}
	}
	c.Message = fmt.Sprintf("%d of %d enforcers run the published document", len(f.Enforcers)-len(lagging), len(f.Enforcers))
	switch {
	case len(f.Enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "the pool has no ready enforcer"
		if f.workload != nil && f.workload.desired == 0 {
			c.Message += ", because it is scaled to 0: nothing limits its requests"
		}
	case len(lagging) > 0:
		c.Reason = v1alpha1.ReasonPending
		c.Message += "; " + kube.Enumerate(lagging)
	case len(f.rejectingGuests()) > 0:
		c.Reason = v1alpha1.ReasonPending
		c.Message += "; " + kube.Enumerate(f.rejectingGuests())
	case len(f.disconnected()) > 0:
		c.Reason = v1alpha1.ReasonApart
		c.Message += "; " + kube.Enumerate(f.disconnected()) + "; " + f.howToConnect()
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonReady
	}
	return c
}

// members returns how many enforcers are connected to each other: "3" if all have the same
// number, or a range such as "2-3".
func (f *poolFacts) members() string {
	var counts []int
	for _, e := range f.Enforcers {
		if e.Members > 0 {
			counts = append(counts, e.Members)
		}
	}
	if len(counts) == 0 {
		return ""
	}
	least := slices.Min(counts)
	most := slices.Max(counts)
	if least < most {
		return fmt.Sprintf("%d-%d", least, most)
	}
	return fmt.Sprint(counts[0])
}

// disconnected describes the enforcers that are disconnected from others.
func (f *poolFacts) disconnected() (all []string) {
	for _, e := range f.Enforcers {
		if e.Disconnected != "" {
			all = append(all, e.Disconnected)
		}
	}
	return all
}

// howToConnect names the port between the enforcers.
func (f *poolFacts) howToConnect() string {
	const defaultPort = 7946
	return fmt.Sprintf("let TCP port %d pass between the enforcers", cmp.Or(f.Enforcers[0].GossipPort, defaultPort))
}

// lagging describes the enforcers that do not run the published document.
func (f *poolFacts) lagging() (all []string) {
	for _, e := range f.Enforcers {
		if text := f.mismatch(e); text != "" {
			all = append(all, text)
		}
	}
	return all
}

// mismatch returns why an enforcer does not run the published document, or "" if it does. A
// running enforcer has settleTime to load it.
func (f *poolFacts) mismatch(e observe.Enforcer) string {
	switch {
	case e.Problem != "":
		return e.Name + " " + e.Problem
	case f.published != nil && e.Digest == f.published.digest, f.settling:
		return ""
	case e.Rejected != "":
		return e.Name + " rejects it: " + kube.Shorten(e.Rejected, kube.MaxRejection)
	case e.Digest == "":
		return e.Name + " has no document"
	case f.published != nil && maps.EqualFunc(e.Versions, f.published.versions, observe.PolicyVersion.SameAs):
		return e.Name + " runs it with other settings: " + observe.WhyDifferent(e.Version)
	default:
		return e.Name + " runs another document"
	}
}

// obstacle returns why a pool is not in force. It may have one although it is ready.
func (f *poolFacts) obstacle(pool *v1alpha1.EnforcerPool, ready metav1.Condition) kube.Obstacle {
	o := kube.ObstacleIn(ready)
	switch {
	case o.Reason == "":
		return cmp.Or(f.unusableDatabase(), f.earlierCounts(pool))
	case o.Outlook == kube.WillEnd && f.noVolumes != "":
		return kube.Obstacle{Reason: v1alpha1.ReasonNoVolumes, Message: f.noVolumes}
	case o.Outlook == kube.WillEnd && f.pullProblem() != "":
		return kube.Obstacle{Reason: v1alpha1.ReasonImageNotPulled, Message: "correct the image of the enforcers, or its pull secret: " + f.pullProblem()}
	}
	return o
}
