package node

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

func TestASuspectValueIsReportedUntilItsRowIsCorrected(t *testing.T) {
	reads := table.Reads{Columns: []string{"ends"}, Dates: []string{"ends"}}
	rows := table.New()
	var checked checkedRows
	for _, step := range []struct{ key, ends, want string }{
		{"secret", "2027-01-31", ""},
		{"secret", "1801353600", "1801353600"},
		{"other", "", "1801353600"},
		{"secret", "2027-01-31T00:00:00+00:00", "T00:00"},
		{"secret", "2027-01-31", ""},
	} {
		_ = rows.Put(step.key, []table.Field{{Column: "ends", Value: step.ends}, {Column: "unread", Value: "NULL"}})
		checked = checked.followedBy(table.Name{Namespace: "shop", Name: "customers"}, rows.Table(), reads)
		if got := checked.warnings; !strings.Contains(got, step.want) || step.want == "" && got != "" || strings.Contains(got, "secret") {
			t.Errorf("after %+v, the warnings are %q", step, got)
		}
	}
}
