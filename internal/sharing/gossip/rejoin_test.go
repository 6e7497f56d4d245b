package gossip_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A node can restart before its peers notice the crash. The ledgers that it owned are then lost. It
// must still learn from its peers which clients are at their limit.
func TestQuicklyRestartedNodeGetsUsedUpCounters(t *testing.T) {
	const keys = 100
	for _, nodes := range []int{2, 3, 5} {
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
			p := newPool(t, 1, nodes)
			for i := range uint64(keys) {
				p.request(0, key(i), daily, 1000)
			}
			p.Run(limit.Second)
			last := nodes - 1
			p.crash(last)
			p.boot(last, p.Now())
			p.until("the node has joined", limit.Second, p.nodes[last].Joined)
			for i := range uint64(keys) {
				if got := p.level(last, key(i), daily); got > 0 {
					t.Errorf("%d left of counter %d, want 0", got, i)
				}
			}
		})
	}
}

// After a network split, a node may have removed a peer from its view, while the peer has kept that node.
func TestAPeerThatWasOutOfTheViewAcceptsLaterFrames(t *testing.T) {
	const owner, sender = 0, 2
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(owner, 1)
	spend := func(requests int) {
		for range requests {
			p.request(sender, k, daily, 1)
			p.Run(10 * limit.Millisecond)
		}
		p.Run(limit.Second)
	}
	spend(900)
	v := p.view(sender)
	v.Members = slices.DeleteFunc(v.Members, func(m gossip.Member) bool { return m.Name == nameOf(owner) })
	p.nodes[sender].SetView(p.Now(), v)
	p.updateViews()
	p.Run(2 * limit.Second)
	spend(20)
	got := p.level(owner, k, daily)
	lost := p.nodes[sender].Stats().Lost
	if got != 80 || lost > 0 {
		t.Errorf("%d tokens are left at the owner, and %d entries count as lost; want 80 and 0", got, lost)
	}
}
