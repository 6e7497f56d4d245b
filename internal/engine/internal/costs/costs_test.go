package costs

import (
	"maps"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestAnUnknownCostIsAtLeastTheReservation(t *testing.T) {
	const id, reserved = 1, 50
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{{
		Namespace: "shop", Name: "api", Domain: "web",
		Limits: []policy.Limit{{Name: "a", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 100, Per: "1s"}, Cost: "usage.output"}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	incomplete := map[Estimate]uint64{{id, Incomplete}: 1}
	aborted := map[Estimate]uint64{{id, Aborted}: 1}
	for name, c := range map[string]struct {
		response  *request.Response
		want      limit.Amount
		estimates map[Estimate]uint64
	}{
		"final usage":   {&request.Response{Status: 200, Usage: request.Usage{Output: 7, Seen: true, Final: true}}, 7, nil},
		"an error":      {&request.Response{Status: 500}, 0, nil},
		"never sent":    {&request.Response{NeverSent: true}, 0, nil},
		"no response":   {nil, reserved, incomplete},
		"no usage":      {&request.Response{Status: 200}, reserved, incomplete},
		"aborted early": {&request.Response{Status: 200, Aborted: true, Usage: request.Usage{Output: 7, Seen: true}}, reserved, aborted},
		"aborted late":  {&request.Response{Status: 200, Aborted: true, Usage: request.Usage{Output: 70, Seen: true}}, 70, aborted},
	} {
		var a Averages
		got := a.Settle(id, Formula{Limit: s.Domain("web").Limits[0]}, reserved, nil, c.response).Cost
		if got != c.want || !maps.Equal(a.Estimates(), c.estimates) {
			t.Errorf("%s: got %d with the estimates %v, want %d with %v", name, got, a.Estimates(), c.want, c.estimates)
		}
	}
}

func TestAnAverageMovesSlowlyAndIsDeletedWithItsLimit(t *testing.T) {
	var a Averages
	a.Observe(1, 100)
	a.Observe(1, 100+3*costMemory)
	a.Observe(2, 100)
	a.SetLimits(&policy.Snapshot{Meters: []policy.Meter{{Limit: 1}}})
	if a.Of(1) != 103 || a.Of(2) != 1 {
		t.Errorf("the averages are %d and %d, want 103 and 1", a.Of(1), a.Of(2))
	}
}
