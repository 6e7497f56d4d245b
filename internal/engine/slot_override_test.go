package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestAnOverrideSetsTheNumberOfSlots(t *testing.T) {
	l := exports()
	l.Overrides = []policy.Override{
		{Key: []string{"gold"}, InFlight: &policy.InFlightOverride{Requests: 30}},
		{Key: []string{"trial"}, InFlight: &policy.InFlightOverride{Requests: 2}},
	}
	p := newPool(t, 1, 3, lan, compile(t, l))
	p.Run(limit.Second)
	for client, want := range map[string]int{"gold": 30, "trial": 2, "other": slots} {
		admitted := 0
		for i := range 40 {
			r := costing(1)
			r.HTTP.Headers = request.Values{"x-api-key": client, "x-request-id": fmt.Sprint(i)}
			p.askAndWait(i%3, r, func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome == request.Admitted {
					admitted++
				}
			})
			p.Run(50 * limit.Millisecond)
		}
		if admitted != want {
			t.Errorf("%s got %d slots, want %d", client, admitted, want)
		}
	}
}
