package observe

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestNewSharesChangeTheStatus(t *testing.T) {
	owner := limitCounters{shares: &report.Shares{InFlight: true, Capacity: 20, Used: 19, Active: 3, HeldBack: 1}}
	totals := addTotal(nil, "l", owner, limitCounters{}, time.Second)
	if !(PolicyUsage{totals[0].round()}).Differs(PolicyUsage{{Name: "l"}}) {
		t.Error("new shares do not change the status")
	}
}
