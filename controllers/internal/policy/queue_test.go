package policy

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusAddsUpTheWaitingRequests(t *testing.T) {
	latest := map[string]*observe.Counters{}
	for name, waiting := range map[string]int64{"a": 3, "b": 4} {
		var r observe.PolicyReports
		r.Add(&report.Policy{UID: "u1", Limits: []report.Usage{{Name: "l", Queue: &report.Queue{Waiting: waiting}}}})
		latest[name] = r.Counters(&report.State{Started: fixture.Day, Now: fixture.Day.Add(time.Minute)}, nil)
	}
	f := policyFacts{Usage: observe.Rates(nil, latest)["u1"]}
	if got := f.usageOf("l", nil).Waiting; got != 7 || f.Usage.Idle() || !f.Usage.Differs(observe.PolicyUsage{{Name: "l"}}) {
		t.Errorf("the status has %d waiting requests of the usage %+v, want a visible 7", got, f.Usage)
	}
}
