package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
)

// A pool that returns from its storage has the same keys, but another seed tag.
func TestAGuestKeepsItsOwnHoldsWhenThePoolReturns(t *testing.T) {
	guest := hold.New(hold.Options{Life: 1, MaxHolds: 10})
	view := sharing.View{Self: sharing.Member{Guest: true, Reachable: true}, SeedTag: 1, Expected: 2, Minority: true}
	guest.SetView(start, &view)
	slot := take(limit.Key{Hi: 1}, 1, 2)
	guest.GrantAlone(start, slot)

	returned := view
	returned.SeedTag = 2
	guest.SetView(start, &returned)
	if got := guest.InUse(slot); got != 1 {
		t.Errorf("%d slots are in use, want 1", got)
	}
}

// The first enforcer of a restarted pool grants slots alone. When the others bring another seed tag, it reads its storage again.
func TestTheStorageDoesNotReviveASlotThatHasJustReturned(t *testing.T) {
	enforcer := hold.New(hold.Options{Life: 1, MaxHolds: 10, KeepChanges: true})
	view := sharing.View{Self: sharing.Member{Owns: true, Reachable: true}, SeedTag: 1, Expected: 3, Minority: true}
	enforcer.SetView(start, &view)
	returned, running := take(limit.Key{Hi: 1}, 1, 2), take(limit.Key{Hi: 1}, 2, 2)
	enforcer.GrantAlone(start, returned)
	enforcer.GrantAlone(start, running)
	var stored [][]byte
	enforcer.TakeChanges(start, func(_ hold.ID, value []byte) { stored = append(stored, value) })
	enforcer.Do(start, hold.Ask{Op: hold.Settle, Hold: returned.Hold, Number: 99}, nil)

	joined := view
	joined.SeedTag = 2
	enforcer.SetView(start, &joined)
	for _, value := range stored {
		if err := enforcer.Restore(start, value, 0); err != nil {
			t.Fatal(err)
		}
	}
	if got := enforcer.InUse(running); got != 1 {
		t.Errorf("%d slots are in use, want 1", got)
	}
}

func TestTheStorageDoesNotUndoTheLastChangeOfASlot(t *testing.T) {
	for name, c := range map[string]struct {
		change hold.Ask
		after  limit.Span
		inUse  limit.Amount
	}{
		"abandoned": {hold.Ask{Op: hold.Settle, Remark: hold.Abandoned}, limit.Minute, 0},
		"renewed":   {hold.Ask{Op: hold.Renew, Timeout: 3 * limit.Hour}, 2 * limit.Hour, 1},
	} {
		t.Run(name, func(t *testing.T) {
			enforcer := hold.New(hold.Options{Life: 1, MaxHolds: 10, KeepChanges: true})
			enforcer.SetKeepAbandoned(map[uint64]limit.Span{1: sec})
			view := sharing.View{Self: sharing.Member{Owns: true, Reachable: true}, SeedTag: 1, Expected: 1}
			enforcer.SetView(start, &view)
			slot := take(limit.Key{Hi: 1}, 1, 2)
			slot.Timeout = limit.Hour
			slot.Parts = []hold.Part{{Counter: estimate.ID{Key: limit.Key{Hi: 1}, Limit: 1}}}
			enforcer.Do(start, slot, nil)
			var stored []byte
			enforcer.TakeChanges(start, func(_ hold.ID, value []byte) { stored = value })
			c.change.Hold = slot.Hold
			c.change.Number = 99
			if got := enforcer.Do(start, c.change, nil); got != hold.Done {
				t.Fatalf("the change got %v", got)
			}

			joined := view
			joined.SeedTag = 2
			enforcer.SetView(start, &joined)
			if err := enforcer.Restore(start, stored, 0); err != nil {
				t.Fatal(err)
			}
			enforcer.Tick(start.Add(c.after), discard{})
			if got := enforcer.InUse(take(limit.Key{Hi: 1}, 2, 2)); got != c.inUse {
				t.Errorf("%d slots are in use after %v, want %d", got, c.after, c.inUse)
			}
		})
	}
}

func TestAHoldIsNotUnknownWhileGuestsMayReturn(t *testing.T) {
	enforcer := hold.New(hold.Options{Life: 1, MaxHolds: 10})
	enforcer.SetView(start, &sharing.View{
		Self:     sharing.Member{Name: "enforcer", Owns: true, Reachable: true},
		Peers:    []sharing.Member{{Name: "guest", Number: 1, Address: "guest", Guest: true, Reachable: true}},
		Expected: 2,
	})
	now := start
	renewAfter := func(d limit.Span) hold.Result {
		for until := now.Add(d); now < until; now = now.Add(10 * limit.Millisecond) {
			enforcer.Tick(now, discard{})
		}
		return enforcer.Do(now, hold.Ask{Op: hold.Renew, Hold: hold.ID{Hi: 1, Lo: 1}, Number: uint64(now) | 2}, nil)
	}
	if got := renewAfter(2 * sec); got != hold.Full {
		t.Errorf("2 s after the first guest: result %v, want Full", got)
	}
	if got := renewAfter(sec); got == hold.Full {
		t.Error("3 s after the first guest, the caller still has to try again")
	}
}

// discard is an Outbox that loses every frame.
type discard struct{}

func (discard) Send(string, []byte) {}
