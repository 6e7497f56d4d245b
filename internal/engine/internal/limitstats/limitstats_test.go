package limitstats

import (
	"maps"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

func TestRefundsAddUpUntilTheirLimitIsDeleted(t *testing.T) {
	var c RefundCounts
	for _, id := range []uint64{0, 1, 1, 2} {
		c.Add(id, Refunds{Granted: 1, Refused: 2})
	}
	c.KeepOnly(&policy.Snapshot{Meters: []policy.Meter{{Limit: 1}}})
	if want := (map[uint64]Refunds{0: {1, 2}, 1: {2, 4}}); !maps.Equal(c.All(), want) {
		t.Errorf("got %v, want %v", c.All(), want)
	}
}

func TestADeniedCostIsLostAfterACostOfZero(t *testing.T) {
	params, err := decide.FixedWindow(10, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		firstCost        limit.Amount
		ownCost, charged bool
		want             uint64
	}{
		"not charged":               {want: 5},
		"charged":                   {charged: true},
		"no cost of 0":              {firstCost: 1},
		"a limit with its own cost": {ownCost: true},
	} {
		var losses Losses
		s := &policy.Snapshot{Meters: []policy.Meter{{Limit: 1, Params: params, OwnCost: c.ownCost}}}
		counters := losses.SetLimits(s)
		counters.Count(&match.Charge{Cost: c.firstCost}, true)
		counters.Count(&match.Charge{Cost: 5}, c.charged)
		losses.SetLimits(s) // the count must survive a reload
		if got := losses.Tokens()[1]; got != c.want {
			t.Errorf("%s: %d tokens are lost, want %d", name, got, c.want)
		}
	}
}
