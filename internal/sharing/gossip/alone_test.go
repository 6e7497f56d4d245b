package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// One of two nodes restarts. The other one reports which clients are at their limit.
func TestSingleNodeReportsUsedUpCounters(t *testing.T) {
	const keys = 100
	p := newPool(t, 1, 2)
	for i := range uint64(keys) {
		p.request(0, key(i), daily, 1000)
	}
	p.Run(limit.Second)
	p.crash(1)
	p.updateViews()
	p.Run(100 * limit.Millisecond)
	p.boot(1, p.Now())
	p.updateViews()
	p.until("the node has joined", limit.Second, p.nodes[1].Joined)
	for i := range uint64(keys) {
		if got := p.level(1, key(i), daily); got > 0 {
			t.Errorf("%d left of counter %d, want 0", got, i)
		}
	}
}
