package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// A demand that only faded would keep an idle pool busy with reports.
func TestTheDemandEndsAfterAPause(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name       string
		gap, pause limit.Span
		wantEnded  bool
	}{
		{"a busy client pauses for 1.5 s", 10 * ms, 1500 * ms, false},
		{"a busy client pauses for 2.5 s", 10 * ms, 2500 * ms, true},
		{"a slow client misses two requests", 1000 * ms, 2500 * ms, false},
	} {
		n := newNode(bucket(1, 10*limit.Second, 20), 3)
		now := start
		n.receive(now, estimate.Update{Level: 0, Rate: .1, Demand: 1})
		for range 200 {
			now = now.Add(c.gap)
			n.request(now, 1)
			n.counter().Due(now)
		}
		now = now.Add(c.pause)
		n.estimate.Contend(now) // so that only the pause can end the forecast
		n.counter().Settle(now)
		if got := n.counter().Report(now).Demand; (got == 0) != c.wantEnded {
			t.Errorf("%s: the node reports a demand of %v, want 0: %v", c.name, got, c.wantEnded)
		}
	}
}
