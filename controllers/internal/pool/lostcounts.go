package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy"
)

// nextCounts returns status.counts after an observation. Known is nil for a new pool.
func nextCounts(known *v1alpha1.CountsStatus, o observe.CountsOrigin, hasQuotas bool, now time.Time) *v1alpha1.CountsStatus {
	since := metav1.Unix(o.Since, 0)
	if known == nil {
		if o.ID == "" {
			return nil
		}
		return &v1alpha1.CountsStatus{ID: o.ID, Since: since}
	}
	next := known.DeepCopy()
	next.ID = cmp.Or(o.ID, known.ID)
	if since.After(known.Since.Time) {
		next.Since = since
	}
	isRestored := next.ID == known.LostID && (next.ID != known.ID || known.LostAt != nil && o.RestoredAt >= known.LostAt.Unix())
	if hasQuotas && o.Replaces(known) {
		next.LostAt = &since
		next.LostID = cmp.Or(known.LostID, known.ID)
	}
	if hasQuotas && isNewCrash(o.Crash, next) {
		next.LostAt = new(metav1.Unix(o.Crash, 0))
		next.LostID = ""
	}
	if isRestored || toEndOfLoss(next, now) == 0 {
		next.LostAt = nil
		next.LostID = ""
	}
	return next
}

// isNewCrash reports whether a double crash is later than the known loss. Its witnesses report slightly different times.
func isNewCrash(crash int64, counts *v1alpha1.CountsStatus) bool {
	return crash > 0 && (counts.LostAt == nil || time.Unix(crash, 0).Sub(counts.LostAt.Time) > observe.StartSpread)
}

// knownCounts is what the manager remembers about the counts of a pool.
type knownCounts struct {
	status *v1alpha1.CountsStatus // nil for a new pool
	cutOff bool                   // the loss is that of a hand-over
}

// countsIn returns what the status of a pool says. Only the message of its warning has the cause of a partial loss.
func countsIn(status *v1alpha1.EnforcerPoolStatus) knownCounts {
	at := LostAt(status.Counts)
	warning := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionWarning)
	return knownCounts{status: status.Counts, cutOff: at != nil && warning != nil && strings.Contains(warning.Message, describeCutOff(at))}
}

// next adds an observation. A hand-over that was cut off takes the place of a double crash, because enforcers that lack the CPU
// for it often seem to crash too. It never hides the loss of all counts.
func (k knownCounts) next(o observe.CountsOrigin, hasQuotas bool, now time.Time) knownCounts {
	status := nextCounts(k.status, o, hasQuotas, now)
	if k.cutOff && LostAt(status).Equal(LostAt(k.status)) {
		return knownCounts{status: status, cutOff: true}
	}
	if !hasQuotas || !o.CutOff || status.LostID != "" {
		return knownCounts{status: status}
	}
	status.LostAt = new(metav1.Unix(now.Unix(), 0))
	return knownCounts{status: status, cutOff: true}
}

// LostAt returns when the counts were lost, or nil. Counts may be nil.
func LostAt(counts *v1alpha1.CountsStatus) *metav1.Time {
	if counts == nil {
		return nil
	}
	return counts.LostAt
}

// toEndOfLoss returns the time until the warning ends, or 0.
func toEndOfLoss(counts *v1alpha1.CountsStatus, now time.Time) time.Duration {
	if at := LostAt(counts); at != nil {
		return max(0, at.Add(kube.OneDay).Sub(now))
	}
	return 0
}

// followCounts sets the facts about the counts, and writes an event if they were lost. It remembers them beyond the end of
// the pool, because deleting a pool and applying it again resets its quotas too.
func (r *poolReconciler) followCounts(ctx context.Context, s *poolScope) (err error) {
	f := &s.facts
	known := countsIn(&s.pool.Status)
	if last, ok := r.counts.Load(s.pool.Name); ok {
		known = last.(knownCounts)
	}
	if known.status == nil {
		known.status, err = savedCounts(ctx, r.client, s.pool)
	}
	f.counts = known
	if f.published == nil { // whether the pool has quotas is not known yet
		return err
	}
	f.hasQuotas = hasQuotas(f.published.document)
	f.counts = known.next(f.Origin, f.hasQuotas, r.now())
	r.counts.Store(s.pool.Name, f.counts)
	if at := LostAt(f.counts.status); at != nil && !at.Equal(LostAt(known.status)) {
		r.events.Eventf(s.pool, nil, corev1.EventTypeWarning, v1alpha1.ReasonCountsLost, "Observe", "%s", f.describeLoss(s.pool))
	}
	return errors.Join(err, saveCounts(ctx, r.client, s.pool, f.counts.status))
}

// describeCutOff takes the time at which the manager first learned of it. Enforcers report no time.
func describeCutOff(at *metav1.Time) string {
	return fmt.Sprintf("a hand-over was cut off before %s", at.UTC().Format(time.RFC3339))
}

// describeLoss returns the warning about lost counts, or "".
func (f *poolFacts) describeLoss(pool *v1alpha1.EnforcerPool) string {
	at := LostAt(f.counts.status)
	if at == nil {
		return f.describeLostSecrets()
	}
	if f.counts.cutOff {
		return fmt.Sprintf("%s, because an enforcer stopped too early, so some quotas may have been reset: "+
			"if you have a backup, run kubectl sluice restore FILE --pool %s; "+
			"to prevent this, give the enforcers more CPU or a longer drain time", describeCutOff(at), pool.Name)
	}
	remedy := "check that the pool still has its volumes, or its database and poolName"
	switch {
	case f.lacksStorage(pool):
		remedy = "to prevent this, " + howToStore(pool)
	case pool.BuiltByOperator() && pool.Spec.Storage == nil:
		remedy = fmt.Sprintf("check that nothing deletes the Secrets %s-usage-*", pool.Name)
	}
	if f.counts.status.LostID == "" {
		return fmt.Sprintf("two enforcers crashed together at %s, so some quotas may have been reset: "+
			"if you have a backup, run kubectl sluice restore FILE --pool %s; %s", at.UTC().Format(time.RFC3339), pool.Name, remedy)
	}
	return fmt.Sprintf("the pool lost its counts at %s, so all quotas and bans were reset: "+
		"if you have a backup, run kubectl sluice restore FILE --replace --pool %s; %s", at.UTC().Format(time.RFC3339), pool.Name, remedy)
}

func howToStore(pool *v1alpha1.EnforcerPool) string {
	if pool.BuiltByOperator() {
		return "set spec.storage"
	}
	return "start the enforcers with --storage or --postgres-url"
}

// hasQuotas reports whether a limit of a document counts for more than a minute.
func hasQuotas(d *policy.Document) bool {
	for _, l := range limitsIn(d) {
		if longestPeriod(l) > time.Minute {
			return true
		}
	}
	return false
}
