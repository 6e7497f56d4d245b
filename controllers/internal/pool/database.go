package pool

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// outages describes the enforcers that do not sync with their database.
func outages(enforcers []observe.Enforcer) (all []string) {
	for _, e := range enforcers {
		if e.Database.Outage != "" {
			all = append(all, e.Name+" "+e.Database.Outage)
		}
	}
	return all
}

// unusableDatabase returns an obstacle if no enforcer has ever synced, as after a wrong Secret. A later outage does not
// stall the pool.
func (f *poolFacts) unusableDatabase() kube.Obstacle {
	if len(f.Enforcers) == 0 || slices.ContainsFunc(f.Enforcers, func(e observe.Enforcer) bool { return !e.Database.NeverSynced }) {
		return kube.Obstacle{}
	}
	return kube.Obstacle{Reason: v1alpha1.ReasonNotSynced, Message: "no enforcer has reached the database since its start: " + kube.Enumerate(outages(f.Enforcers))}
}

// whyApart returns why a pool counts its Global limits apart although it has a database, or "".
func whyApart(enforcers []observe.Enforcer) (reason string) {
	for _, e := range enforcers {
		reason = cmp.Or(reason, e.Database.Apart)
	}
	return reason
}

// migrationNote returns what to append to a message after a failed migration, or "". All enforcers share the schema, so it names only one.
func migrationNote(enforcers []observe.Enforcer) string {
	for _, e := range enforcers {
		if e.Database.Migration != "" {
			return "; " + e.Name + " cannot migrate the schema sluice, so it uses the older one and will retry: " + e.Database.Migration
		}
	}
	return ""
}

// addLines adds the lines of a text to a sorted set.
func addLines(set []string, text string) []string {
	set = slices.AppendSeq(set, strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' }))
	slices.Sort(set)
	return slices.Compact(set)
}

func usesDatabase(e observe.Enforcer) bool { return e.Database.Used }

// sharedCondition is True if every ready enforcer syncs its Global limits with the other pools. It is nil for a pool
// without a database. See v1alpha1.ConditionGlobalLimitsShared.
func (f *poolFacts) sharedCondition(pool *v1alpha1.EnforcerPool) *metav1.Condition {
	// With spec.serviceName, only the enforcers know of a database.
	mayHaveOne := !pool.BuiltByOperator() && (f.unobserved || slices.ContainsFunc(f.Enforcers, usesDatabase))
	if pool.Postgres() == nil && !mayHaveOne {
		return nil
	}
	if f.unobserved {
		return meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionGlobalLimitsShared)
	}
	var problems, pools, others []string
	for _, e := range f.Enforcers {
		if !e.Database.Used {
			problems = append(problems, e.Name+" "+cmp.Or(e.Problem, observe.WithoutDatabase))
		}
		pools, others = addLines(pools, e.Database.Pools), addLines(others, e.Database.Others)
	}
	problems = append(outages(f.Enforcers), problems...)

	c := &metav1.Condition{Type: v1alpha1.ConditionGlobalLimitsShared, Status: metav1.ConditionFalse}
	switch apart := whyApart(f.Enforcers); {
	case len(f.Enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "the pool has no ready enforcer"
	case apart != "":
		c.Reason = v1alpha1.ReasonCountedApart
		c.Message = "the pool counts its Global limits apart: " + apart
	case len(problems) > 0:
		c.Reason = v1alpha1.ReasonNotSynced
		c.Message = "Global limits may miss the usage at other pools: " + kube.Enumerate(problems)
	case len(others) > 0:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonVersionsDiffer
		c.Message = "other pools have other rates for these Global limits, so apply the same policy everywhere: " + kube.Enumerate(others)
	case len(pools) < 2:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonShared
		c.Message = "no other pool shares Global limits with this one"
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonShared
		c.Message = "these pools share their Global limits: " + strings.Join(pools, ", ")
	}
	if pool.Spec.Storage == nil { // otherwise CountsStored says it
		c.Message += migrationNote(f.Enforcers)
	}
	return c
}
