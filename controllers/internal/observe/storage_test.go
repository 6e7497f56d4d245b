package observe

import (
	"reflect"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// storing returns the enforcer "a" with this report, some time after its start.
func storing(uptime time.Duration, s report.Storage) []Enforcer {
	e := Enforcer{Name: "a"}
	e.SetState(&report.State{Started: fixture.Day, Now: fixture.Day.Add(uptime), Storage: &s}, nil)
	return []Enforcer{e}
}

func TestAnOutageRarelyChangesTheStatus(t *testing.T) {
	changes := 0
	var last []Enforcer
	for age := range 2 * 3600 {
		next := storing(3*time.Hour, report.Storage{Database: &report.Database{SyncAge: float64(age), Problem: "timeout"}})
		if !reflect.DeepEqual(last, next) {
			changes++
		}
		last = next
	}
	if changes != 5 {
		t.Errorf("%d changes in two hours, want 5: at first, and after 10 s, a minute, 10 minutes and an hour", changes)
	}
}
