package simulated_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The soak goes on from the next seed.
func TestTheFirstTenYears(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seed := uint64(1); seed <= 10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.GenerateYear(seed))
		})
	}
}

// Every enforcer has allowances of the paid quota when one of them crashes.
func TestEachMilestoneDuringACrash(t *testing.T) {
	suite.Only(t, suite.Checker)
	limits := []robustness.Limit{
		{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.FixedWindow, OnUnreachable: "Deny", Large: true},
		{Kind: robustness.Always, Algorithm: policy.FixedWindow},
		{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.TokenBucket, Large: true},
		{Kind: robustness.Banning},
		{Kind: robustness.Budget, Sharing: "Exact", Plans: robustness.When},
	}
	crash := robustness.Fault{Kind: robustness.Kill, Count: 1, At: 4000, Millis: 2000}
	for _, m := range []robustness.Milestone{
		{Kind: robustness.MonthEnd, At: 4050},
		{Kind: robustness.Edit, At: 3900, Per: "Week"},
		{Kind: robustness.Typo, At: 3900, Millis: 8000, Per: "15m"},
		{Kind: robustness.Rename, At: 3900},
		{Kind: robustness.PauseLimits, At: 3000, Millis: 9000},
		{Kind: robustness.Raise, At: 3000, Millis: 1500},
		{Kind: robustness.Insert, At: 3900, Millis: 4000},
	} {
		t.Run(string(m.Kind), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.Script{Seed: 1, Enforcers: 3, Limits: limits, Faults: []robustness.Fault{crash}, Milestones: []robustness.Milestone{m}})
		})
	}
}
