package controllers

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

const (
	// freshSyncAge is the highest age of the last sync while all is well. Enforcers sync at least every second.
	freshSyncAge = 3 * time.Second

	// startTime is how long after its start any failure of an enforcer counts as an outage, because it may never have
	// synced. It is above report.MaxSyncAge.
	startTime = 15 * time.Second

	// maxApart is the maximum length of the reason why a pool counts apart, in bytes. It includes the remedy.
	maxApart = 500

	// maxMigration is the same for the reason why a migration failed.
	maxMigration = 500

	// withoutDatabase is the problem of an enforcer from before the pool got its database.
	withoutDatabase = "runs without the database"
)

// databaseState is what an enforcer reports about PostgreSQL. It does not change with each poll.
type databaseState struct {
	used   bool   // the enforcer has a database
	proven bool   // it has synced just now, and all its writes succeed
	outage string // since when and why it does not sync; "" if it does, or has only just failed
	apart  string // as in report.Database
	pools  string // that share the Global limits, separated by line breaks
	others string // report.Database.OtherVersions, separated in the same way

	// As in report.Database.
	migration   string
	neverSynced bool
}

func databaseStateOf(s *report.State) databaseState {
	if s.Storage == nil || s.Storage.Database == nil {
		return databaseState{}
	}
	d := s.Storage.Database
	fresh := d.Problem == "" && d.SyncAge <= freshSyncAge.Seconds()
	starting := s.Now.Sub(s.Started) < startTime
	state := databaseState{
		used: true, proven: fresh && (s.Storage.Problem == "" || s.Storage.Lost),
		apart: shorten(d.Apart, maxApart), pools: strings.Join(d.Pools, "\n"), others: strings.Join(d.OtherVersions, "\n"),
		migration: shorten(d.Migration, maxMigration), neverSynced: d.NeverSynced,
	}
	switch {
	case d.Stale():
		state.outage = "has not synced with the database for more than " + roundedAge(d.SyncAge)
	case starting && !fresh:
		state.outage = "does not sync with the database yet"
	}
	if state.outage != "" && d.Problem != "" {
		state.outage += ": " + shorten(d.Problem, maxRejection)
	}
	return state
}

// roundedAge rounds down the age of a stale sync, in seconds. The steps are wide, because each writes a status.
func roundedAge(seconds float64) string {
	switch age := time.Duration(seconds) * time.Second; {
	case age >= 24*time.Hour:
		return "a day"
	case age >= time.Hour:
		return "an hour"
	case age >= 10*time.Minute:
		return "10 minutes"
	case age >= time.Minute:
		return "a minute"
	}
	return report.MaxSyncAge.String()
}

// outages describes the enforcers that do not sync with their database.
func outages(enforcers []enforcer) (all []string) {
	for _, e := range enforcers {
		if e.database.outage != "" {
			all = append(all, e.name+" "+e.database.outage)
		}
	}
	return all
}

// unusableDatabase returns an obstacle if no enforcer has ever synced, as after a wrong Secret. A later outage does not
// stall the pool.
func (f *poolFacts) unusableDatabase() obstacle {
	if len(f.enforcers) == 0 || slices.ContainsFunc(f.enforcers, func(e enforcer) bool { return !e.database.neverSynced }) {
		return obstacle{}
	}
	return obstacle{reason: v1alpha1.ReasonNotSynced, message: "no enforcer has reached the database since its start: " + enumerate(outages(f.enforcers))}
}

// whyApart returns why a pool counts its Global limits apart although it has a database, or "".
func whyApart(enforcers []enforcer) (reason string) {
	for _, e := range enforcers {
		reason = cmp.Or(reason, e.database.apart)
	}
	return reason
}

// migrationNote returns what to append to a message after a failed migration, or "". All enforcers share the schema, so it names only one.
func migrationNote(enforcers []enforcer) string {
	for _, e := range enforcers {
		if e.database.migration != "" {
			return "; " + e.name + " cannot migrate the schema sluice, so it uses the older one and will retry: " + e.database.migration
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

func usesDatabase(e enforcer) bool { return e.database.used }

// sharedCondition is True if every ready enforcer syncs its Global limits with the other pools. It is nil for a pool
// without a database. See v1alpha1.ConditionGlobalLimitsShared.
func (f *poolFacts) sharedCondition(pool *v1alpha1.EnforcerPool) *metav1.Condition {
	// With spec.serviceName, only the enforcers know of a database.
	mayHaveOne := !pool.BuiltByOperator() && (f.unobserved || slices.ContainsFunc(f.enforcers, usesDatabase))
	if pool.Postgres() == nil && !mayHaveOne {
		return nil
	}
	if f.unobserved {
		return meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionGlobalLimitsShared)
	}
	var problems, pools, others []string
	for _, e := range f.enforcers {
		if !e.database.used {
			problems = append(problems, e.name+" "+cmp.Or(e.problem, withoutDatabase))
		}
		pools, others = addLines(pools, e.database.pools), addLines(others, e.database.others)
	}
	problems = append(outages(f.enforcers), problems...)

	c := &metav1.Condition{Type: v1alpha1.ConditionGlobalLimitsShared, Status: metav1.ConditionFalse}
	switch apart := whyApart(f.enforcers); {
	case len(f.enforcers) == 0:
		c.Reason = v1alpha1.ReasonNoEnforcers
		c.Message = "the pool has no ready enforcer"
	case apart != "":
		c.Reason = v1alpha1.ReasonCountedApart
		c.Message = "the pool counts its Global limits apart: " + apart
	case len(problems) > 0:
		c.Reason = v1alpha1.ReasonNotSynced
		c.Message = "Global limits may miss the usage at other pools: " + enumerate(problems)
	case len(others) > 0:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.ReasonVersionsDiffer
		c.Message = "other pools have other rates for these Global limits, so apply the same policy everywhere: " + enumerate(others)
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
		c.Message += migrationNote(f.enforcers)
	}
	return c
}
