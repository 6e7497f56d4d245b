package simulated_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The soak goes on from the next seed.
func TestTheFirstTenSeedsWithCredits(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seed := uint64(1); seed <= 10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.GenerateCredits(seed))
		})
	}
}
