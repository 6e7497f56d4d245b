package controllers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

var customers = types.NamespacedName{Namespace: "shop", Name: "customers"}

// withTables returns the states of enforcers a, b and so on, each with a version of the table customers.
func withTables(now time.Time, tables ...report.Table) map[string]*report.State {
	states := map[string]*report.State{}
	for i, t := range tables {
		name := string(rune('a' + i))
		t.Namespace = customers.Namespace
		t.Name = customers.Name
		states[name] = &report.State{Node: name, Now: now, Tables: []report.Table{t}}
	}
	return states
}

func TestTheStatusDescribesTheTable(t *testing.T) {
	current := report.Table{Rows: 3, Bytes: 1<<20 + 1, LastWrite: day, LastPoll: day}
	stale := report.Table{Rows: 2, LastWrite: day.Add(-time.Hour), LastPoll: day.Add(-time.Minute), Problem: "no route"}
	tooLarge := stale
	tooLarge.OverBudget = true
	for want, other := range map[string]report.Table{
		"Ready, True Loaded: every": current,
		"Ready, False NotSynced: at a, table shop/customers has the rows of 2026-03-01T11:59:00Z: no route": stale,
		"Ready, False BudgetExceeded: at a":                                       tooLarge,
		"TableMissing, False TableMissing: at a, table shop/customers is missing": {Missing: true},
	} {
		p := policyAt(1)
		f := policyFacts{poolExists: true, outcome: accepted(1), enforcers: runs(1, 1), table: tablesOf(day, withTables(day, other, current), nil)[customers]}
		p.Status = policyStatus(p, f, day)
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionTableLoaded)
		got := fmt.Sprintf("%s, %s %s: %s", meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady).Reason, c.Status, c.Reason, c.Message)
		if s := p.Status.Table; !strings.HasPrefix(got, want) || s.Rows != 3 || s.Size != "2Mi" || !s.LastWriteTime.Time.Equal(day) {
			t.Errorf("%s with %+v, want %s", got, s, want)
		}
		f.table = tableState{}
		if s := policyStatus(p, f, day); s.Table != nil || meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionTableLoaded) != nil {
			t.Errorf("after the removal of the table: %+v", s)
		}
	}
}

func TestABusyTableChangesTheStatusOnceAMinute(t *testing.T) {
	policies := map[types.NamespacedName]policyResult{{Name: "with"}: {table: customers}, {Name: "without"}: {}}
	last := &observation{}
	writes := 0
	for second := range 150 {
		now := day.Add(time.Duration(second) * time.Second)
		next := &observation{tables: tablesOf(now, withTables(now, report.Table{Rows: second, LastWrite: now, LastPoll: now}), last.tables)}
		changed, _ := changedStatuses(last, next, policies)
		last = next
		writes += len(changed)
	}
	if rows := last.tables[customers].figures.rows; writes != 3 || rows != 120 {
		t.Errorf("%d writes, the last one with %d rows, want 3 and 120", writes, rows)
	}
}

func TestNotifyAtWithoutADatabaseIsAWarning(t *testing.T) {
	f := policyFacts{poolExists: true, outcome: accepted(1), enforcers: runs(1)}
	f.outcome.Unnotified = "notifyAt has no effect"
	c := meta.FindStatusCondition(policyStatus(policyAt(1), f, day).Conditions, v1alpha1.ConditionWarning)
	if c == nil || c.Reason != v1alpha1.ReasonNoDatabase {
		t.Errorf("the condition Warning is %+v", c)
	}
}
