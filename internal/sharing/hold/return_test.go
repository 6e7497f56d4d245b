package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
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

// The network may deliver a Take after the return of its slot. After a crash, the owner remembers that return for longer.
func TestALateTakeGetsNoSlotAfterACrash(t *testing.T) {
	n := hold.New(hold.Options{Life: 1, MaxHolds: 10})
	n.SetView(start, viewOf("a", 1))
	take := hold.Ask{Op: hold.Take, Hold: hold.ID{Hi: 1, Lo: 1}, Number: 2, Most: 1, Timeout: limit.Hour}
	if got := n.Do(start, take, nil); got != hold.Done {
		t.Fatalf("the first Take: %v", got)
	}
	n.SetView(start, viewOf("a", 1, sharing.Member{Name: "b", Number: 1, Address: "b"}))
	n.SetView(start, viewOf("a", 1))
	n.Do(start, hold.Ask{Op: hold.Settle, Hold: take.Hold, Number: 3}, nil)
	n.Do(start.Add(limit.Millisecond), take, nil)
	if n.InUse(take) != 0 {
		t.Error("the late Take got a slot that no caller will return")
	}
}

// A caller may use the ID of a returned slot again. The slot is then still listed among the ended holds.
func TestASlotThatIsTakenAgainOutlastsTheEndedHolds(t *testing.T) {
	const maxHolds = 10
	n := hold.New(hold.Options{Life: 1, MaxHolds: maxHolds})
	finish := func(now limit.Instant, a hold.Ask) {
		n.Do(now, a, nil)
		n.Do(now, hold.Ask{Op: hold.Settle, Hold: a.Hold, Number: a.Number | 1}, nil)
	}
	again := take(counter, 0, 2)
	finish(start, again)
	later := start.Add(sec)
	n.Do(later, again, nil)
	for i := range uint64(2 * maxHolds) {
		finish(later, take(counter, 1+i, 2))
	}
	if got := n.InUse(again); got != 1 {
		t.Errorf("%d slots are in use, want 1", got)
	}
}
