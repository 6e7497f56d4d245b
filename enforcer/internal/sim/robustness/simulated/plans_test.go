package simulated_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestPlansChangeDuringFaults(t *testing.T) {
	suite.Only(t, suite.Checker)
	for _, sharing := range []string{"", "Exact"} {
		t.Run(fmt.Sprintf("sharing %q", sharing), func(t *testing.T) {
			t.Parallel()
			s := robustness.Script{
				Seed: 1, Enforcers: 3, Limits: []robustness.Limit{{Kind: robustness.Quota, Sharing: sharing, Algorithm: policy.TokenBucket, Plans: robustness.When}},
				Faults: []robustness.Fault{{Kind: robustness.Kill, Count: 1, Millis: 2000}, {Kind: robustness.Policy}, {Kind: robustness.Rollout}},
			}
			for _, kind := range []robustness.Kind{robustness.Quota, robustness.Budget, robustness.Priced} {
				s.Limits = append(s.Limits, robustness.Limit{Kind: kind, Sharing: sharing, Algorithm: policy.FixedWindow, Zoned: true, Plans: robustness.From})
			}
			check(t, s)
		})
	}
}
