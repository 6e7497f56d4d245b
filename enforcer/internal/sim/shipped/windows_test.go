package shipped

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The rounded count of a sliding window would be a large part of such a limit. With -v, this test prints the figures of
// docs/measurements.md.
func TestAFastSmallSlidingWindowAdmitsSteadyClientsAndStopsFloods(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	for _, sharing := range []string{"", "Gossip", "Exact"} {
		for _, r := range []string{rate(5, "500ms"), rate(2, "100ms"), rate(3, "100ms"), rate(5, "1s"), rate(9, "250ms"), rate(30, "1s"), rate(60, "1s")} {
			a := newArena(t, 1, setting{sharing: sharing, rate: r + sliding, nodes: 3, delay: ms / 2})
			steady := a.start(1, func(v *visitor) { v.paces(.8) })
			periods := 300 / a.burst()
			floods := a.start(1, func(v *visitor) { v.sendsAtRandom(20, limit.Span(periods)*a.meter.Quota.Per) })
			a.finish()
			if got := tallyOf(steady); got.percentDenied() > .5 {
				t.Errorf("%v: %d of %d requests of steady clients were denied", a.setting, got.denied, got.sent)
			}
			refill := periods * a.burst()
			most := map[string]int{"": refill/50 + len(a.nodes), "Gossip": periods * (len(a.nodes) - 1)}[sharing]
			excess := 0
			for _, v := range floods {
				excess = max(excess, v.sent-v.denied-max(v.singleAdmitted, refill))
			}
			t.Logf("%v: a flood gets %.1f %% too much", a.setting, 100*float64(excess)/float64(refill))
			if excess > most {
				t.Errorf("a flood gets %d requests too many, want at most %d", excess, most)
			}
		}
	}
}
