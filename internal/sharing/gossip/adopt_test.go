package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func TestAllNodesFollowAnAdoptedSeed(t *testing.T) {
	p := newPoolWithGuests(t)
	k := p.keyOwnedBy(0, 1)
	value := [16]byte{0xff} // at the same age, a large value would lose
	p.request(3, k, daily, 600)
	p.Run(limit.Second)
	p.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Max: 10 * limit.Millisecond} }
	p.nodes[2].AdoptSeed(p.Now(), value)
	p.until("all nodes have the same seed", 5*limit.Second, p.sameSeed)
	p.Link = lan
	p.Run(5 * limit.Second)
	p.request(3, k, daily, 600)
	p.Run(limit.Second)
	p.nodes[1].AdoptSeed(p.Now(), value) // changes nothing
	p.Run(limit.Second)
	for i, n := range p.nodes {
		if got := n.Seed().Value; got != value {
			t.Errorf("node %d has the seed %x", i, got)
		}
	}
	if got := p.level(0, k, daily); got != 400 {
		t.Errorf("%d left at the owner, want 400", got)
	}
}
