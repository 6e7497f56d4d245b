package simulated_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestTheFirstTenSeedsWithWrongClocks(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seed := uint64(1); seed <= 10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.GenerateClocks(seed))
		})
	}
}

// A month ends while the clock is wrong.
func TestEachFaultOfAClock(t *testing.T) {
	suite.Only(t, suite.Checker)
	const hour = 3_600_000
	limits := []robustness.Limit{
		{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.FixedWindow, OnUnreachable: "Deny"},
		{Kind: robustness.Quota, Algorithm: policy.FixedWindow},
		{Kind: robustness.Rate, Algorithm: policy.TokenBucket, Pace: 80},
		{Kind: robustness.Banning},
	}
	for name, tc := range map[string]struct {
		clocks robustness.Clocks
		fault  robustness.Fault
	}{
		"a start 2 s ahead":      {fault: robustness.Fault{Kind: robustness.WrongStart, Offset: 2000}},
		"a start 20 s behind":    {fault: robustness.Fault{Kind: robustness.WrongStart, Offset: -20_000}},
		"a start 2 h ahead":      {fault: robustness.Fault{Kind: robustness.WrongStart, Offset: 2 * hour, Millis: 4000}},
		"a start 2 h behind":     {fault: robustness.Fault{Kind: robustness.WrongStart, Offset: -2 * hour, Millis: 4000}},
		"a step of 2 h":          {fault: robustness.Fault{Kind: robustness.ClockStep, Offset: 2 * hour}},
		"a suspension":           {fault: robustness.Fault{Kind: robustness.Suspend, Millis: 3000}},
		"NTP corrects all":       {clocks: robustness.Clocks{First: -2 * hour}, fault: robustness.Fault{Kind: robustness.Rollout}},
		"a guest that is ahead":  {clocks: robustness.Clocks{Guests: 2000}, fault: robustness.Fault{Kind: robustness.KillGuests, Millis: 100}},
		"a guest that is behind": {clocks: robustness.Clocks{Guests: -2 * hour}, fault: robustness.Fault{Kind: robustness.KillGuests, Millis: 100}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, robustness.Script{
				Seed: 1, Enforcers: 3, Guests: 1, Clocks: &tc.clocks, Limits: limits, Faults: []robustness.Fault{tc.fault},
				Milestones: []robustness.Milestone{{Kind: robustness.MonthEnd, At: 10_000}},
			})
		})
	}
}
