package node_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

func TestAnEnforcerThatStopsOutOfReachOfItsPoolSaysSo(t *testing.T) {
	for name, c := range map[string]struct {
		size        int
		unreachable []int // as seen from the first enforcer, which stops
		stopped     []int // before it
		isCutOff    bool
	}{
		"all others are unreachable":          {size: 3, unreachable: []int{1, 2}, isCutOff: true},
		"one has stopped, one is unreachable": {size: 3, stopped: []int{1}, unreachable: []int{2}, isCutOff: true},
		"one other takes the counts":          {size: 3, unreachable: []int{2}},
		"the others have stopped":             {size: 3, stopped: []int{1, 2}},
		"it is the only enforcer":             {size: 1},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				var log buffer
				pool := startPool(t, c.size, enforcer.Options{
					Policies: enforcertest.PolicyFile(t, quotas), Log: slog.New(slog.NewTextHandler(&log, nil)),
				})
				pool[0].check("web", "month", 1)
				for _, i := range c.stopped {
					pool[i].Stop()
				}
				away := map[string]bool{}
				for _, i := range c.unreachable {
					away[pool[i].Gossip] = true
				}
				enforcertest.Network().Split(func(address string) bool { return away[address] })
				pool[0].Stop()
				if isCutOff := strings.Contains(log.String(), "the hand-over is cut off"); isCutOff != c.isCutOff {
					t.Errorf("it reports a cut-off: %v, want %v:\n%s", isCutOff, c.isCutOff, log.String())
				}
			})
		})
	}
}
