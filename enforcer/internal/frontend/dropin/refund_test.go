package dropin_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/internal/limit"
)

// A call reads the clock before each of its steps. So the clock can run a second refund between any two of them.
func TestParallelRefundsGiveBackOnlyWhatWasUsed(t *testing.T) {
	for step := 1; step <= 3; step++ {
		var s *dropin.Service
		untilRefund := 0
		s = newService(t, nil, dropin.Options{Now: func() limit.Instant {
			untilRefund--
			if untilRefund == 0 {
				checkStep(t, s, "team=a,cost=-3: 4")
			}
			return 0
		}})
		checkStep(t, s, "team=a,cost=3: 1")
		untilRefund = step
		checkStep(t, s, "team=a,cost=-3: 4")
		if untilRefund > 0 {
			t.Fatalf("a refund has fewer than %d steps", step)
		}
		checkStep(t, s, "team=a: 3 2 1 0 429")
	}
}
