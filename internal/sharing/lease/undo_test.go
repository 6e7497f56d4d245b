package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

func TestUndoOfARefundChargesOnlyWhatItGaveBack(t *testing.T) {
	p := newPool(t, 1, 1, bucket(100, 10*sec, 100))
	node := p.nodes[0].node
	now := p.world.Now()
	c := lease.Charge{ID: id(1), Params: &p.params, Cost: 1}
	node.Take(now, &c, nil)
	c.Cost = -80
	node.Take(now, &c, nil)
	node.Undo(now, &c)
	c.Cost = 0
	node.Look(now, &c)
	if c.Reading.Remaining != 99 {
		t.Errorf("%d tokens are left, want 99", c.Reading.Remaining)
	}
}
