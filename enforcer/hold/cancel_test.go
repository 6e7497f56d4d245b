package hold

import "testing"

// The owner answers the first of two Takes with Full. The second one arrives after the Settle, when a slot is free.
func TestALateTakeAfterFullLeaksNoSlot(t *testing.T) {
	now := began
	asker, owner := New(Options{Life: 1, MaxHolds: 10}), New(Options{Life: 1, MaxHolds: 10})
	first, take := takeOfClient(0), takeOfClient(0)
	take.Hold.Lo, take.Number = 7, 70
	owner.Do(now, first, nil)
	asker.SetView(now, viewOfTwo("a", "b", false))
	owner.SetView(now, viewOfTwo("b", "a", true))
	for range 3 {
		tickAndDeliver(t, now, owner, "b", asker)
		tickAndDeliver(t, now, asker, "a", owner)
	}
	asker.Do(now, take, nil)
	var late recorder
	for ; late.count(t, kindAsk) == 0; now = now.Add(interval) {
		asker.Tick(now, &late)
	}
	for range 20 {
		now = now.Add(interval)
		tickAndDeliver(t, now, asker, "a", owner)
		if tickAndDeliver(t, now, owner, "b", asker); asker.Do(now, take, nil) == Full {
			break
		}
	}
	if got := asker.Do(now, take, nil); got != Full {
		t.Fatalf("the Take gets %v, want Full", got)
	}
	asker.Cancel(now, take, Full, 74)
	tickAndDeliver(t, now, asker, "a", owner)
	owner.Do(now, Ask{Op: Settle, Hold: first.Hold, Number: 78}, nil)
	for _, frame := range late.frames {
		if err := owner.Receive(now, "a", frame, nil); err != nil {
			t.Fatal(err)
		}
	}
	if inUse := owner.InUse(take); inUse != 0 {
		t.Errorf("%d slots are in use, want none", inUse)
	}
}
