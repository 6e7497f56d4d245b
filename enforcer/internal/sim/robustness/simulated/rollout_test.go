package simulated_test

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The enforcers are too slow to answer all calls in time, so only the counts are judged.
func TestASlowHandOverLosesNothing(t *testing.T) {
	suite.Only(t, suite.Checker)
	for name, s := range map[string]robustness.Script{
		"a Deployment": {},
		"with a guest": {Guests: 1},
		"with volumes": {Storage: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.Seed = 1
			s.Enforcers = 3
			s.Crowd = 30_000
			s.Slowdown = 30
			s.Limits = []robustness.Limit{{Kind: robustness.Quota}, {Kind: robustness.Quota, Sharing: "Exact", OnUnreachable: "Deny"}, {Kind: robustness.Banning}}
			s.Faults = []robustness.Fault{{Kind: robustness.Rollout}, {Kind: robustness.Kill, Count: 1, Millis: 2000}}
			h, _ := run(t, s)
			if violations := h.Verdict().OfCounts().Violations; len(violations) > 0 {
				t.Error(h.Describe(violations))
			}
			rollout := h.Events[0]
			if each := (rollout.To - rollout.From) / time.Duration(s.Enforcers); each < 2*lifecycle.JoinTime {
				t.Errorf("replacing an enforcer takes only %v: make the crowd larger, so that it has to wait for its copy", each)
			}
		})
	}
}
