package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// The volume is from a time when the pool had three enforcers. A guest's frames do not say whether its pool is running.
func TestARunningPoolNeedsNoVolumeIfAGuestAnswersFirst(t *testing.T) {
	const running, returning, guest = 0, 1, 2
	p := newTracedPool(t, 1, 3, map[int]bool{guest: true})
	p.Link = func(from, to string) sim.Link {
		if from == p.addrs[running] {
			return sim.Link{Min: 100 * limit.Millisecond, Max: 101 * limit.Millisecond}
		}
		return lan(from, to)
	}
	p.boot(returning, p.Now())
	p.nodes[returning].AwaitVolumes(3, false)
	p.Run(limit.Second)
	p.nodes[returning].VolumeLoaded(p.Now())
	p.Run(limit.Second)
	for i, n := range p.nodes {
		if n.PoolView().Minority {
			t.Errorf("node %d waits for a volume", i)
		}
	}
}
