package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// A busy node holds tokens for its next requests. Before it stops, it returns them. Otherwise they would
// count as used, and be missing until the end of the month.
func TestALeavingNodeReturnsItsTokens(t *testing.T) {
	month, err := decide.CalendarWindow(1000, decide.Month)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(5) {
		p := newPool(t, seed, 3, month)
		var busy *member
		for _, m := range p.nodes {
			if m != p.owner(7) {
				busy = m
			}
		}
		stop := p.load(2000, func(int) uint64 { return 7 }, func(int) *member { return busy })
		p.world.Run(100 * ms)
		stop()
		used := p.between(0, p.world.Now().Add(1), anyAdmission)
		busy.leave()
		p.world.Run(3 * sec)
		admitted := limit.Amount(0)
		for range 2000 {
			if r := p.owner(7).request(7, 1); r.charge.Outcome == lease.Admitted {
				admitted++
			}
		}
		if used+admitted != 1000 {
			t.Errorf("%d tokens were used before the node left, and %d after it, of 1000", used, admitted)
		}
	}
}
