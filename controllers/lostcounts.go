package controllers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// startSpread is the longest time between the starts of enforcers that begin a pool together. An older enforcer still
// has the counts, and the new ones have only failed to reach it.
const startSpread = 30 * time.Second

// countsOrigin says where the counts of a pool come from. The zero value means that this is not known yet.
// Times are in seconds since 1970, as the status keeps them.
type countsOrigin struct {
	id      string
	since   int64 // the latest report.State.CountsSince
	started int64 // of the oldest enforcer
	crash   int64 // the latest confirmed report.State.DoubleCrash, or 0
	cutOff  bool  // an enforcer without storage reports report.CutOffWarning

	restored bool // an enforcer has taken these counts from the checkpoints
}

// originOf returns the origin on which all running enforcers agree.
func originOf(states map[string]*report.State) (o countsOrigin) {
	for _, s := range states {
		if s.CountsID == "" || s.CountsID != cmp.Or(o.id, s.CountsID) || awaitsStoredCounts(s) {
			return countsOrigin{}
		}
		o.id = s.CountsID
		o.since = max(o.since, s.CountsSince.Unix())
		o.restored = o.restored || s.Checkpoints != nil && s.Checkpoints.Restored
		hasThirdCopy := s.Storage != nil || checkpointStateOf(s.Checkpoints).isComplete()
		if !hasThirdCopy && isConfirmed(s, states) {
			o.crash = max(o.crash, s.DoubleCrash.Unix())
		}
		o.cutOff = o.cutOff || !hasThirdCopy && slices.Contains(s.Warnings, report.CutOffWarning)
		o.started = min(cmp.Or(o.started, s.Started.Unix()), s.Started.Unix())
	}
	return o
}

// isConfirmed reports whether two enforcers have started soon after the DoubleCrash of a witness.
// Otherwise the witness may only be cut off.
func isConfirmed(witness *report.State, states map[string]*report.State) bool {
	const longestReplacement = 10 * time.Minute // by default, Kubernetes gives up on a node after five
	started := 0
	for _, s := range states {
		if after := s.Started.Sub(witness.DoubleCrash); after > 0 && after < longestReplacement {
			started++
		}
	}
	return started >= 2
}

func awaitsStoredCounts(state *report.State) bool {
	if c := state.Checkpoints; c != nil && c.Restoring {
		return true
	}
	s := state.Storage
	return s != nil && (s.EarlierCounts == report.Restoring || s.Database != nil && s.Database.LacksCounts)
}

// replaces reports whether the enforcers have begun from zero since the known counts. A restore changes the ID too, but to older
// counts. And if guests outlive all enforcers, the ID stays although the counts are gone.
func (o countsOrigin) replaces(known *v1alpha1.CountsStatus) bool {
	areYounger := min(o.started, o.since) > known.Since.Unix()
	beganTogether := o.started <= o.since && time.Duration(o.since-o.started)*time.Second <= startSpread
	return areYounger && (o.id != known.ID || beganTogether && !o.restored)
}

// nextCounts returns status.counts after an observation. Known is nil for a new pool.
func nextCounts(known *v1alpha1.CountsStatus, o countsOrigin, hasQuotas bool, now time.Time) *v1alpha1.CountsStatus {
	since := metav1.Unix(o.since, 0)
	if known == nil {
		if o.id == "" {
			return nil
		}
		return &v1alpha1.CountsStatus{ID: o.id, Since: since}
	}
	next := known.DeepCopy()
	next.ID = cmp.Or(o.id, known.ID)
	if since.After(known.Since.Time) {
		next.Since = since
	}
	isRestored := next.ID != known.ID && next.ID == known.LostID
	if hasQuotas && o.replaces(known) {
		next.LostAt = &since
		next.LostID = cmp.Or(known.LostID, known.ID)
	}
	if hasQuotas && isNewCrash(o.crash, next) {
		next.LostAt = new(metav1.Unix(o.crash, 0))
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
	return crash > 0 && (counts.LostAt == nil || time.Unix(crash, 0).Sub(counts.LostAt.Time) > startSpread)
}

// knownCounts is what the manager remembers about the counts of a pool.
type knownCounts struct {
	status *v1alpha1.CountsStatus // nil for a new pool
	cutOff bool                   // the loss is that of a hand-over
}

// countsIn returns what the status of a pool says. Only the message of its warning has the cause of a partial loss.
func countsIn(status *v1alpha1.EnforcerPoolStatus) knownCounts {
	at := lostAt(status.Counts)
	warning := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionWarning)
	return knownCounts{status: status.Counts, cutOff: at != nil && warning != nil && strings.Contains(warning.Message, describeCutOff(at))}
}

// next adds an observation. A hand-over that was cut off takes the place of a double crash, because enforcers that lack the CPU
// for it often seem to crash too. It never hides the loss of all counts.
func (k knownCounts) next(o countsOrigin, hasQuotas bool, now time.Time) knownCounts {
	status := nextCounts(k.status, o, hasQuotas, now)
	if k.cutOff && lostAt(status).Equal(lostAt(k.status)) {
		return knownCounts{status: status, cutOff: true}
	}
	if !hasQuotas || !o.cutOff || status.LostID != "" {
		return knownCounts{status: status}
	}
	status.LostAt = new(metav1.Unix(now.Unix(), 0))
	return knownCounts{status: status, cutOff: true}
}

// lostAt returns when the counts were lost, or nil. Counts may be nil.
func lostAt(counts *v1alpha1.CountsStatus) *metav1.Time {
	if counts == nil {
		return nil
	}
	return counts.LostAt
}

// toEndOfLoss returns the time until the warning ends, or 0.
func toEndOfLoss(counts *v1alpha1.CountsStatus, now time.Time) time.Duration {
	if at := lostAt(counts); at != nil {
		return max(0, at.Add(oneDay).Sub(now))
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
	f.counts = known.next(f.origin, f.hasQuotas, r.now())
	r.counts.Store(s.pool.Name, f.counts)
	if at := lostAt(f.counts.status); at != nil && !at.Equal(lostAt(known.status)) {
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
	at := lostAt(f.counts.status)
	if at == nil {
		return ""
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
