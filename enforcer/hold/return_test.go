package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// The backup comes back with an open copy, later than an owner usually remembers the end of a hold.
func TestALongSplitRevivesNoReturnedSlot(t *testing.T) {
	for _, d := range []limit.Span{30 * sec, 70 * sec} {
		p := newClaimingPool(t)
		owner, backup := p.nodes[0], p.nodes[1]
		k := countersOf(owner, backup, 1)[0]
		owner.mustTake(take(k, 1, 1))
		p.world.Split([]string{backup.name})
		announce(changes{cutOff: []*member{backup}}, p.nodes...)
		if got := owner.do(hold.Ask{Hold: hold.Slot(k, 1)}); got != hold.Done {
			t.Fatal(got)
		}
		p.world.Run(d)
		p.world.Heal()
		announce(changes{}, p.nodes...)
		p.world.Run(sec)
		if got := owner.freeSlots(k, 1); got != 1 {
			t.Errorf("after a split of %v: %d free slots, want 1", d.Duration(), got)
		}
	}
}

// The peers still see the owner as unreachable when an ordinary takeover would reach its deadline.
func TestAPausedOwnerWaitsForItsPeers(t *testing.T) {
	p, k := afterAPause(t)
	p.world.Run(1100 * limit.Millisecond)
	if got := p.nodes[0].do(take(k, 2, 1)); got == hold.Done {
		t.Error("the old owner granted a second slot of 1")
	}
}
