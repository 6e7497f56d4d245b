package pool

import (
	"cmp"
	"fmt"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// takesOver reports whether the workload that w replaces may be deleted.
func (w *workloadState) takesOver(pool *v1alpha1.EnforcerPool, replaced *workloadState, enforcers []observe.Enforcer) bool {
	return w.complete() && w.with(replaced).moveAwaits(pool, enforcers) == ""
}

// moveAwaits says why the StatefulSet that w replaces must stay. It returns "" if it need not, or if the pool
// is not moving to a database.
func (w *workloadState) moveAwaits(pool *v1alpha1.EnforcerPool, enforcers []observe.Enforcer) string {
	if pool.Postgres() == nil || w == nil || w.replaced == nil {
		return ""
	}
	if awaited := cmp.Or(w.replaced.handOverAwaits(enforcers), syncAwaits(w.desired, enforcers)); awaited != "" {
		return "the StatefulSet stays until " + awaited
	}
	return ""
}

// handOverAwaits returns what is missing until all enforcers of the StatefulSet w are in the pool, or "". Without them, new
// enforcers may have started with no counts. The status of w is not enough, because it shows a lost node late.
func (w *workloadState) handOverAwaits(enforcers []observe.Enforcer) string {
	present := int32(0)
	for _, e := range enforcers {
		if e.Problem == "" && e.Disconnected == "" && !e.Database.Used {
			present++
		}
	}
	present = min(present, w.ready)
	switch {
	case w.withoutVolumes:
		return ""
	case w.desired == 0:
		return "it is scaled up, so that its enforcers can hand over their counts"
	case present < w.desired:
		return fmt.Sprintf("its enforcers can hand over their counts, and only %d of %d are in the pool "+
			"(if the others are down for good, delete the StatefulSet)", present, w.desired)
	}
	return ""
}

// syncAwaits returns what is missing until a number of enforcers store their counts in the database, or "". Without
// this wait, a wrong password would leave the counts only in memory.
func syncAwaits(desired int32, enforcers []observe.Enforcer) string {
	proven := int32(0)
	for _, e := range enforcers {
		if e.Database.Proven {
			proven++
		}
	}
	if proven >= desired {
		return ""
	}
	text := "all new enforcers sync with the database"
	if problems := outages(enforcers); len(problems) > 0 {
		text += "; " + kube.Enumerate(problems)
	}
	return text
}

// unfinishedMove says why the database may still lack counts that the pool had on volumes, or returns "". An old enforcer
// passes on the counters that it owns only while it stops.
func (f *poolFacts) unfinishedMove(pool *v1alpha1.EnforcerPool) string {
	const moving = "the counts are moving from volumes to the database"
	switch awaited := f.workload.moveAwaits(pool, f.Enforcers); {
	case pool.Postgres() == nil:
		return ""
	case awaited != "":
		return moving + "; " + awaited
	case f.workload != nil && f.workload.replaced != nil:
		return moving
	case f.terminating > 0:
		return moving + "; the old enforcers are handing them over" + f.podProblemSuffix()
	}
	return ""
}
