package policy

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// One of two enforcers has lost costs of a limit.
func TestChargeAdvice(t *testing.T) {
	sample := func(uncounted int64) *observe.Counters {
		var r observe.PolicyReports
		r.Add(&report.Policy{UID: "u1", Limits: []report.Usage{{Name: "per-client", Uncounted: uncounted}, {Name: "trial"}}})
		return r.Counters(&report.State{Started: fixture.Day, Now: fixture.Day.Add(observe.SampleInterval)}, nil)
	}
	facts := policyFacts{
		pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4),
		Usage: observe.Rates(nil, map[string]*observe.Counters{"a": sample(0), "b": sample(500)})["u1"],
	}
	message := func(policy *v1alpha1.RateLimitPolicy) string {
		for _, c := range policyStatus(policy, facts, fixture.Day).Conditions {
			if c.Type == v1alpha1.ConditionProgrammed {
				return c.Message
			}
		}
		return ""
	}
	policy := fixture.PolicyAt(4)
	if got := message(policy); !strings.HasSuffix(got, "; requests have cost more than was left of limit per-client, which did not count that: write charge: Always there") {
		t.Errorf("Programmed has the message %q", got)
	}
	policy.Spec.Limits[0].Charge = v1alpha1.ChargeAlways
	if got := message(policy); strings.Contains(got, "charge") {
		t.Errorf("with charge: Always, Programmed has the message %q", got)
	}
}
