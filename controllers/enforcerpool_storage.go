package controllers

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/report"
)

// notStored returns why the newest counts of an enforcer are only in its memory, or why it has lost
// earlier ones. It returns "" if all are stored.
func notStored(s *report.Storage) string {
	switch {
	case s == nil:
		return "does not store them"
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
