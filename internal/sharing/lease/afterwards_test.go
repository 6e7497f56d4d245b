package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Undo refunds a reservation, but not the cost of work that is done.
func TestUndoWithChargeAlways(t *testing.T) {
	daily := bucket(1000, limit.Day, 1000)
	for reserve, want := range map[bool]limit.Amount{true: 1000, false: 700} {
		for i := range 3 {
			p := newPool(t, 1, 3, daily.ChargeAlways())
			m := p.nodes[i]
			c := lease.Charge{ID: id(7), Params: &p.params, Cost: 300, Reserve: reserve}
			m.node.Take(m.sim.Now(), &c, &request{})
			for ; c.Outcome == lease.Pending; m.node.Take(m.sim.Now(), &c, nil) {
				p.world.Run(5 * ms)
			}
			if c.Outcome != lease.Admitted {
				t.Fatalf("node %d denies, with Reserve %v", i, reserve)
			}
			m.node.Undo(m.sim.Now(), &c)
			p.world.Run(10 * sec)
			if got := p.owner(7).request(7, 0).charge.Reading.Remaining; got != want {
				t.Errorf("node %d, Reserve %v: %d tokens are left, want %d", i, reserve, got, want)
			}
		}
	}
}
