package controllers

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// withoutStorage is the problem of an enforcer that has neither a volume nor a database.
const withoutStorage = "does not store them"

// notStored returns why the newest counts of an enforcer are only in its memory, or why it has lost
// earlier ones. It returns "" if all are stored.
func notStored(s *report.Storage) string {
	switch {
	case s == nil:
		return withoutStorage
	case s.Lost:
		return "may have lost counts: " + shorten(s.Problem, maxRejection)
	case s.Database != nil && s.Database.Problem != "":
		return "" // databaseStateOf decides when this is an outage
	case s.Problem != "":
		return "cannot store them: " + shorten(s.Problem, maxRejection)
	}
	return ""
}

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
	for _, e := range f.enforcers {
		problem := cmp.Or(e.problem, e.database.outage, e.notStored)
		if problem == "" && pool.Postgres() != nil && !e.database.used {
			problem = withoutDatabase
		}
		if problem != "" {
			problems = append(problems, e.name+" "+problem)
		}
	}
	c.Message = fmt.Sprintf("%d of %d enforcers store their counts", len(f.enforcers)-len(problems), len(f.enforcers))
	failure := v1alpha1.ReasonNotStored
	if len(outages(f.enforcers)) > 0 {
		failure = v1alpha1.ReasonNotSynced
	}
	migration := migrationNote(f.enforcers)
	switch {
	case f.noVolumes != "":
		c.Reason = v1alpha1.ReasonNoVolumes
		c.Message = f.noVolumes
	case move != "":
		c.Reason = failure
		c.Message = move
	case len(f.enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "the pool has no ready enforcer"
	case len(problems) > 0:
		c.Reason = failure
		c.Message += "; " + enumerate(problems)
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

// lacksStorage reports whether a pool has its counts only in memory. Failing checkpoints have their own warning.
func (f *poolFacts) lacksStorage(pool *v1alpha1.EnforcerPool) bool {
	inMemory := func(e enforcer) bool { return e.notStored == withoutStorage && !e.checkpoints.saves }
	return pool.Spec.Storage == nil && slices.ContainsFunc(f.enforcers, inMemory)
}

// earlierCounts returns an obstacle if the storage has counts of an earlier pool that may yet replace the current ones.
func (f *poolFacts) earlierCounts(pool *v1alpha1.EnforcerPool) (o obstacle) {
	setting := "spec.storage.keepCounts"
	if !pool.BuiltByOperator() {
		setting = "--keep-counts"
	}
	for _, e := range f.enforcers {
		switch e.earlierCounts {
		case report.Restoring:
			return obstacle{v1alpha1.ReasonRestoringCounts, "the pool is about to return to its stored counts", willEnd}
		case report.Undecided:
			o = obstacle{v1alpha1.ReasonEarlierCountsFound, fmt.Sprintf("%s has found stored counts of an earlier pool, which cannot be added to the current ones: "+
				"set %s to Current to keep counting as now, or to Earlier to replace the current counts", e.name, setting), needsHelp}
		}
	}
	return o
}
