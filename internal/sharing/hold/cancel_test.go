package hold

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// The owner answers a Take with Full. Another copy of the Take arrives after the Settle, when a slot is free.
func TestALateTakeAfterFullLeaksNoSlot(t *testing.T) {
	t.Run("the asker has sent it twice", func(t *testing.T) { testLateTake(t, false) })
	t.Run("the network has repeated it", func(t *testing.T) { testLateTake(t, true) })
}

func testLateTake(t *testing.T, repeated bool) {
	now := began
	asker, owner, first, take := poolWithoutAFreeSlot(now)
	for range 3 {
		tickAndDeliver(t, now, owner, "b", asker)
		tickAndDeliver(t, now, asker, "a", owner)
	}
	asker.Do(now, take, nil)
	var late recorder
	asker.Tick(now, &late)
	for ; late.count(t, kindAsk) == 0; asker.Tick(now, &late) {
		now = now.Add(interval)
	}
	if repeated {
		late.deliver(t, now, "a", owner)
		tickAndDeliver(t, now, owner, "b", asker)
	}
	for i := 0; i < 20 && asker.Do(now, take, nil) != Full; i++ {
		now = now.Add(interval)
		tickAndDeliver(t, now, asker, "a", owner)
		tickAndDeliver(t, now, owner, "b", asker)
	}
	if got := asker.Do(now, take, nil); got != Full {
		t.Fatalf("the Take gets %v, want Full", got)
	}
	asker.Cancel(now, take, Full, 74)
	tickAndDeliver(t, now, asker, "a", owner)
	owner.Do(now, Ask{Op: Settle, Hold: first.Hold, Number: 78}, nil)
	late.deliver(t, now, "a", owner)
	if inUse := owner.InUse(take); inUse != 0 {
		t.Errorf("%d slots are in use, want none", inUse)
	}
	late.deliver(t, now.Add(lateTime), "a", owner)
	switch inUse := owner.InUse(take); {
	case repeated && inUse != 1:
		t.Errorf("%d slots are in use after a caller has repeated its request, want 1", inUse)
	case !repeated && inUse != 0:
		t.Errorf("%d slots are in use for a Take that its asker has settled, want none", inUse)
	}
}

// A refused caller repeats its request at once, when a slot has become free. The owner ignores that Take for lateTime.
func TestARepeatedTakeIsGrantedBeforeItsCallerGivesUp(t *testing.T) {
	for tick := interval; tick <= 3*interval/2; tick += interval / 50 { // real ticks come late
		now := began
		asker, owner, first, take := poolWithoutAFreeSlot(now)
		exchange := func() {
			for range 3 {
				tickAndDeliver(t, now, asker, "a", owner)
				tickAndDeliver(t, now, owner, "b", asker)
			}
		}
		ask := func() Result {
			asker.Do(now, take, nil)
			exchange()
			for asker.Unanswered(take.Number) {
				now = now.Add(tick)
				exchange()
			}
			return asker.Do(now, take, nil)
		}
		exchange()
		if got := ask(); got != Full {
			t.Fatalf("the first Take gets %v, want Full", got)
		}
		asker.Cancel(now, take, Full, 74)
		exchange()
		owner.Do(now, Ask{Op: Settle, Hold: first.Hold, Number: 78}, nil)
		repeatedAt := now
		got := ask()
		if got != Done || now.Sub(repeatedAt) >= lease.Patience {
			t.Errorf("with ticks of %v, the repeated Take gets %v after %v, want Done within %v", tick, got, now.Sub(repeatedAt), lease.Patience)
		}
	}
}

// poolWithoutAFreeSlot returns two nodes. The Ask first holds a client's only slot at the owner, and take wants another one.
func poolWithoutAFreeSlot(now limit.Instant) (asker, owner *Node, first, take Ask) {
	asker, owner = New(Options{Life: 1, MaxHolds: 10}), New(Options{Life: 1, MaxHolds: 10})
	first, take = takeOfClient(0), takeOfClient(0)
	take.Hold.Lo = 7
	take.Number = 70
	owner.Do(now, first, nil)
	asker.SetView(now, viewOfTwo("a", "b", false))
	owner.SetView(now, viewOfTwo("b", "a", true))
	return asker, owner, first, take
}
