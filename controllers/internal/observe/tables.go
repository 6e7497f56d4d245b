package observe

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// tableInterval is the shortest time between two changes of status.table. A team may write rows all the time.
const tableInterval = time.Minute

// TableState is the state of one table at all enforcers. The zero value means that none reports it.
type TableState struct {
	Reason, Message string // of the condition TableLoaded
	Missing         bool   // at some enforcer
	SuspectValues   string // as the first enforcer reports them
	Figures         TableFigures
	shownAt         time.Time // of figures
}

// TableFigures are those of status.table. The zero value means that no enforcer has the table.
type TableFigures struct {
	Rows      int64
	Size      string
	LastWrite int64 // seconds since 1970; 0 if unknown
}

// TablesOf returns the state of each table that an enforcer reports. Figures stay as before for tableInterval.
func TablesOf(now time.Time, states map[string]*report.State, before map[types.NamespacedName]TableState) map[types.NamespacedName]TableState {
	all := map[types.NamespacedName]TableState{}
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
		case state.Figures == (TableFigures{}):
		case last.Figures == state.Figures, now.Sub(last.shownAt) < tableInterval:
			state.Figures = last.Figures
			state.shownAt = last.shownAt
		default:
			state.shownAt = now
		}
		all[name] = state
	}
	return all
}

// add adds the report of one enforcer. The first problem stays, unless a later enforcer is the first to lack the table.
func (t *TableState) add(s *report.State, table *report.Table) {
	if t.Reason == "" {
		t.Reason = v1alpha1.ReasonLoaded
		t.Message = "every ready enforcer has the current rows"
	}
	if warning := table.Warning(s.Now); warning != "" && (t.Reason == v1alpha1.ReasonLoaded || table.Missing && !t.Missing) {
		t.Message = fmt.Sprintf("at %s, %s", s.Node, warning)
		t.Missing = table.Missing
		switch {
		case table.OverBudget:
			t.Reason = v1alpha1.ReasonBudgetExceeded
		case table.Missing:
			t.Reason = v1alpha1.ReasonTableMissing
		default:
			t.Reason = v1alpha1.ReasonNotSynced
		}
	}
	t.SuspectValues = cmp.Or(t.SuspectValues, table.SuspectValues)
	written := max(0, table.LastWrite.Unix())
	if !table.Missing && (t.Figures == TableFigures{} || written > t.Figures.LastWrite) {
		t.Figures = TableFigures{Rows: int64(table.Rows), Size: assemble.SizeText(table.Bytes), LastWrite: written}
	}
}
