package policy

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusNamesAQuotaThatHasResetClients(t *testing.T) {
	var r observe.PolicyReports
	r.Add(&report.Policy{UID: "u1", Limits: []report.Usage{{Name: "per-client", Full: true, Resets: true}, {Name: "trial", Full: true}}})
	sample := r.Counters(&report.State{Started: fixture.Day, Now: fixture.Day.Add(observe.SampleInterval)}, nil)
	f := policyFacts{Usage: observe.Rates(nil, map[string]*observe.Counters{"a": sample})["u1"]}
	got := f.roomAdvice([]v1alpha1.Limit{{Name: "per-client"}, {Name: "trial"}})
	if !strings.Contains(got, "limit per-client is full, and has reset the usage of some clients: raise spec.maxKeys") || !strings.Contains(got, "limit trial is full, so") {
		t.Errorf("the advice is %q", got)
	}
}

func TestTheStatusNamesALimitThatIsFullAtOneEnforcer(t *testing.T) {
	sample := func(full bool) *observe.Counters {
		var r observe.PolicyReports
		r.Add(&report.Policy{UID: "u1", Limits: []report.Usage{{Name: "per-client", Full: full}, {Name: "trial"}}})
		return r.Counters(&report.State{Started: fixture.Day, Now: fixture.Day.Add(observe.SampleInterval)}, nil)
	}
	status := policyStatus(fixture.PolicyAt(4), policyFacts{
		pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4),
		Usage: observe.Rates(nil, map[string]*observe.Counters{"a": sample(false), "b": sample(true)})["u1"],
	}, fixture.Day)
	if got := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionProgrammed).Message; !strings.Contains(got, "; limit per-client is full") {
		t.Errorf("Programmed has the message %q", got)
	}
	for _, l := range status.Limits {
		if l.Full != (l.Name == "per-client") {
			t.Errorf("limit %s has full: %v", l.Name, l.Full)
		}
	}
}
