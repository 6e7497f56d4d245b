package controllers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// tableInterval is the shortest time between two changes of status.table. A team may write rows all the time.
const tableInterval = time.Minute

// tableState is the state of one table at all enforcers. The zero value means that none reports it.
type tableState struct {
	reason, message string // of the condition TableLoaded
	missing         bool   // at some enforcer
	suspectValues   string // as the first enforcer reports them
	figures         tableFigures
	shownAt         time.Time // of figures
}

// tableFigures are those of status.table. The zero value means that no enforcer has the table.
type tableFigures struct {
	rows      int64
	size      string
	lastWrite int64 // seconds since 1970; 0 if unknown
}

// hasGuests reports whether a pool admits guests. With spec.serviceName, only the enforcers know it.
func hasGuests(pool *v1alpha1.EnforcerPool, observed *observation) bool {
	return len(pool.Spec.Guests) > 0 || !pool.BuiltByOperator() && observed != nil && len(observed.guests) > 0
}

// tablesOf returns the state of each table that an enforcer reports. Figures stay as before for tableInterval.
func tablesOf(now time.Time, states map[string]*report.State, before map[types.NamespacedName]tableState) map[types.NamespacedName]tableState {
	all := map[types.NamespacedName]tableState{}
	for _, enforcer := range slices.Sorted(maps.Keys(states)) { // so that the message does not change with each poll
		s := states[enforcer]
		for i := range s.Tables {
			name := types.NamespacedName{Namespace: s.Tables[i].Namespace, Name: s.Tables[i].Name}
			state := all[name]
			state.add(s, &s.Tables[i])
			all[name] = state
		}
	}
	for name, state := range all {
		last := before[name]
		switch {
		case state.figures == (tableFigures{}):
		case last.figures == state.figures, now.Sub(last.shownAt) < tableInterval:
			state.figures = last.figures
			state.shownAt = last.shownAt
		default:
			state.shownAt = now
		}
		all[name] = state
	}
	return all
}

// add adds the report of one enforcer. The first problem stays, unless a later enforcer is the first to lack the table.
func (t *tableState) add(s *report.State, table *report.Table) {
	if t.reason == "" {
		t.reason = v1alpha1.ReasonLoaded
		t.message = "every ready enforcer has the current rows"
	}
	if warning := table.Warning(s.Now); warning != "" && (t.reason == v1alpha1.ReasonLoaded || table.Missing && !t.missing) {
		t.message = fmt.Sprintf("at %s, %s", s.Node, warning)
		t.missing = table.Missing
		switch {
		case table.OverBudget:
			t.reason = v1alpha1.ReasonBudgetExceeded
		case table.Missing:
			t.reason = v1alpha1.ReasonTableMissing
		default:
			t.reason = v1alpha1.ReasonNotSynced
		}
	}
	t.suspectValues = cmp.Or(t.suspectValues, table.SuspectValues)
	written := max(0, table.LastWrite.Unix())
	if !table.Missing && (t.figures == tableFigures{} || written > t.figures.lastWrite) {
		t.figures = tableFigures{rows: int64(table.Rows), size: assemble.SizeText(table.Bytes), lastWrite: written}
	}
}

// setTable sets status.table. It returns the condition TableLoaded if enforcers report the table, and otherwise removes it.
func (f *policyFacts) setTable(status *v1alpha1.RateLimitPolicyStatus) []metav1.Condition {
	t := &f.table
	status.Table = nil
	if t.reason == "" || f.outcome.InForce == 0 {
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionTableLoaded)
		return nil
	}
	if t.figures != (tableFigures{}) {
		status.Table = &v1alpha1.TableStatus{Rows: t.figures.rows, Size: t.figures.size}
		if t.figures.lastWrite != 0 {
			status.Table.LastWriteTime = new(metav1.Unix(t.figures.lastWrite, 0))
		}
	}
	c := metav1.Condition{Type: v1alpha1.ConditionTableLoaded, Status: metav1.ConditionFalse, Reason: t.reason, Message: t.message}
	if t.reason == v1alpha1.ReasonLoaded {
		c.Status = metav1.ConditionTrue
	}
	return []metav1.Condition{c}
}
