package policy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusDescribesTheTable(t *testing.T) {
	current := report.Table{Rows: 3, Bytes: 1<<20 + 1, LastWrite: fixture.Day, LastPoll: fixture.Day}
	stale := report.Table{Rows: 2, LastWrite: fixture.Day.Add(-time.Hour), LastPoll: fixture.Day.Add(-time.Minute), Problem: "no route"}
	tooLarge := stale
	tooLarge.OverBudget = true
	for want, other := range map[string]report.Table{
		"Ready, True Loaded: every": current,
		"Ready, False NotSynced: at a, table shop/customers has the rows of 2026-03-01T11:59:00Z: no route": stale,
		"Ready, False BudgetExceeded: at a":                                       tooLarge,
		"TableMissing, False TableMissing: at a, table shop/customers is missing": {Missing: true},
	} {
		p := fixture.PolicyAt(1)
		f := policyFacts{poolExists: true, outcome: accepted(1), enforcers: runs(1, 1), Table: observe.TablesOf(fixture.Day, fixture.WithTables(fixture.Day, other, current), nil)[fixture.Customers]}
		p.Status = policyStatus(p, f, fixture.Day)
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionTableLoaded)
		got := fmt.Sprintf("%s, %s %s: %s", meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady).Reason, c.Status, c.Reason, c.Message)
		if s := p.Status.Table; !strings.HasPrefix(got, want) || s.Rows != 3 || s.Size != "2Mi" || !s.LastWriteTime.Time.Equal(fixture.Day) {
			t.Errorf("%s with %+v, want %s", got, s, want)
		}
		f.Table = observe.TableState{}
		if s := policyStatus(p, f, fixture.Day); s.Table != nil || meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionTableLoaded) != nil {
			t.Errorf("after the removal of the table: %+v", s)
		}
	}
}

func TestNotifyAtWithoutADatabaseIsAWarning(t *testing.T) {
	f := policyFacts{poolExists: true, outcome: accepted(1), enforcers: runs(1)}
	f.outcome.Unnotified = "notifyAt has no effect"
	c := meta.FindStatusCondition(policyStatus(fixture.PolicyAt(1), f, fixture.Day).Conditions, v1alpha1.ConditionWarning)
	if c == nil || c.Reason != v1alpha1.ReasonNoDatabase {
		t.Errorf("the condition Warning is %+v", c)
	}
}
