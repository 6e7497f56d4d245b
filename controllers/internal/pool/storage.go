package pool

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// storedCondition is True if every ready enforcer stores its counts. It is nil for a pool without
// storage. See v1alpha1.ConditionCountsStored.
func (f *poolFacts) storedCondition(pool *v1alpha1.EnforcerPool) *metav1.Condition {
	if pool.Spec.Storage == nil {
		return nil
	}
	move := f.unfinishedMove(pool)
	if f.unobserved && move == "" {
		return meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionCountsStored)
	}
	c := &metav1.Condition{Type: v1alpha1.ConditionCountsStored, Status: metav1.ConditionFalse}
	var problems []string
	for _, e := range f.Enforcers {
		problem := cmp.Or(e.Problem, e.Database.Outage, e.NotStored)
		if problem == "" && pool.Postgres() != nil && !e.Database.Used {
			problem = observe.WithoutDatabase
		}
		if problem != "" {
			problems = append(problems, e.Name+" "+problem)
		}
	}
	c.Message = fmt.Sprintf("%d of %d enforcers store their counts", len(f.Enforcers)-len(problems), len(f.Enforcers))
	failure := v1alpha1.ReasonNotStored
	if len(outages(f.Enforcers)) > 0 {
		failure = v1alpha1.ReasonNotSynced
	}
	migration := migrationNote(f.Enforcers)
	switch {
	case f.noVolumes != "":
		c.Reason = v1alpha1.ReasonNoVolumes
		c.Message = f.noVolumes
	case move != "":
		c.Reason = failure
		c.Message = move
	case len(f.Enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "the pool has no ready enforcer"
	case len(problems) > 0:
		c.Reason = failure
		c.Message += "; " + kube.Enumerate(problems)
	case migration != "":
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonMigrationFailed
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonStored
	}
	c.Message += migration
	return c
}

// LacksStorage reports whether a pool has its counts only in memory. Failing checkpoints have their own warning.
func (f *poolFacts) lacksStorage(pool *v1alpha1.EnforcerPool) bool {
	inMemory := func(e observe.Enforcer) bool { return e.NotStored == observe.WithoutStorage && !e.Checkpoints.Saves }
	return pool.Spec.Storage == nil && slices.ContainsFunc(f.Enforcers, inMemory)
}

// EarlierCounts returns an obstacle if the storage has counts of an earlier pool that may yet replace the current ones.
func (f *poolFacts) earlierCounts(pool *v1alpha1.EnforcerPool) (o kube.Obstacle) {
	setting := "spec.storage.keepCounts"
	if !pool.BuiltByOperator() {
		setting = "--keep-counts"
	}
	for _, e := range f.Enforcers {
		switch e.EarlierCounts {
		case report.Restoring:
			return kube.Obstacle{Reason: v1alpha1.ReasonRestoringCounts, Message: "the pool is about to return to its stored counts", Outlook: kube.WillEnd}
		case report.Undecided:
			o = kube.Obstacle{Reason: v1alpha1.ReasonEarlierCountsFound, Message: fmt.Sprintf("%s has found stored counts of an earlier pool, which cannot be added to the current ones: "+
				"set %s to Current to keep counting as now, or to Earlier to replace the current counts", e.Name, setting), Outlook: kube.NeedsHelp}
		}
	}
	return o
}
