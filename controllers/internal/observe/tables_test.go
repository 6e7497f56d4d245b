package observe

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestABusyTableChangesTheStatusOnceAMinute(t *testing.T) {
	var last map[types.NamespacedName]TableState
	writes := 0
	for second := range 150 {
		now := fixture.Day.Add(time.Duration(second) * time.Second)
		next := TablesOf(now, fixture.WithTables(now, report.Table{Rows: second, LastWrite: now, LastPoll: now}), last)
		if next[fixture.Customers] != last[fixture.Customers] {
			writes++
		}
		last = next
	}
	if rows := last[fixture.Customers].Figures.Rows; writes != 3 || rows != 120 {
		t.Errorf("%d writes, the last one with %d rows, want 3 and 120", writes, rows)
	}
}
