package simulated_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestUsageOutlivesAllEnforcers(t *testing.T) {
	suite.Only(t, suite.Checker)
	limits := []robustness.Limit{
		{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.FixedWindow},
		{Kind: robustness.Quota, Algorithm: policy.TokenBucket},
		{Kind: robustness.Budget},
		{Kind: robustness.Banning},
	}
	const afterARound = 60_000 // milliseconds
	for name, c := range map[string]struct {
		enforcers, guests int
		fault             robustness.Fault
	}{
		"SIGTERM":              {3, 0, robustness.Fault{Kind: robustness.Restart, Millis: 100, Orderly: true}},
		"SIGTERM, one":         {1, 0, robustness.Fault{Kind: robustness.Restart, Millis: 100, Orderly: true}},
		"SIGTERM, with guests": {3, 2, robustness.Fault{Kind: robustness.Restart, Millis: 2000, Orderly: true}},
		"SIGKILL":              {3, 0, robustness.Fault{Kind: robustness.Restart, Millis: 100, At: afterARound}},
		"SIGKILL, two":         {3, 0, robustness.Fault{Kind: robustness.Kill, Count: 2, Millis: 2000, At: afterARound}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, robustness.Script{
				Seed: 1, Enforcers: c.enforcers, Guests: c.guests, Checkpoints: true, Crowd: 200, Limits: limits, Faults: []robustness.Fault{c.fault},
			})
		})
	}
}
