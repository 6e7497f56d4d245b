package engine_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// yearly returns a limit with records that refills nothing during a test.
func yearly(name string, tokens int64, sharing string) policy.Limit {
	l := perClient(name, tokens, "8760h", 0)
	l.Algorithm = policy.FixedWindow
	l.Sharing = sharing
	return l
}

// standalone returns an engine that is a pool of its own.
func standalone(t *testing.T, limits ...policy.Limit) *engine.Engine {
	t.Helper()
	e := newEngine(t, compile(t, limits...))
	e.Driver().SetView(start, gossip.View{Expected: 1})
	e.Driver().Tick(start, nil)
	return e
}

// reserveTickets reserves tokens for the client "a" at an engine without peers, and reports whether they are granted.
func reserveTickets(t *testing.T, e *engine.Engine, estimate limit.Amount) bool {
	t.Helper()
	var ans request.Answer
	r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
	if waits, err := e.Reserve(start, costing(estimate), &ans, &r, nil); waits || err != nil {
		t.Errorf("the reservation waits: %v, error: %v", waits, err)
	}
	return ans.Outcome == request.Admitted
}

// accountOf returns the account of the client "a".
func accountOf(e *engine.Engine, limitName string) *engine.Account {
	a, _ := e.Inspector().AccountOf(policy.Name{Namespace: "shop", Policy: "web", Limit: limitName}, []string{"a"})
	return &a
}

// A copy of a record may be the last one before a crash. If it had the estimate as used tokens, the settlement would
// add its cost to them.
func TestReservedTokensAreNeverSeenAsUsed(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		e := standalone(t, yearly("quota", 1_000_000, sharing))
		var reserving sync.WaitGroup
		var done atomic.Bool
		reserving.Go(func() {
			defer done.Store(true)
			for range 2000 {
				reserveTickets(t, e, 10)
			}
		})
		used := limit.Amount(0)
		for used == 0 && !done.Load() {
			used = e.Balance(start, accountOf(e, "quota")).Used
		}
		reserving.Wait()
		if held := e.Balance(start, accountOf(e, "quota")).Held; used != 0 || held != 20_000 {
			t.Errorf("%s: %d tokens were used at some time, and %d are held in the end; want 0 and 20000", sharing, used, held)
		}
	}
}

func TestADeniedReservationLeavesNoHold(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, denier := range []policy.Limit{perClient("small", 5, "1s", 5), yearly("small", 5, "Gossip"), yearly("small", 5, "Exact")} {
			shadow := yearly("shadow", 100, sharing)
			shadow.Mode = policy.Shadow
			e := standalone(t, yearly("quota", 100, sharing), shadow, denier)
			granted := reserveTickets(t, e, 10)
			quota, counted := e.Balance(start, accountOf(e, "quota")), e.Balance(start, accountOf(e, "shadow"))
			got := fmt.Sprint(granted, quota.Used, quota.Held, quota.Left, counted.Used, counted.Held)
			if want := fmt.Sprint(false, 0, 0, 100, 0, 0); got != want {
				t.Errorf("%s beside %s %s: got %s, want %s", sharing, denier.Sharing, denier.Rate.Per, got, want)
			}
		}
	}
}

// The pools of one database accept each other's signatures, so only its ID tells where a reservation belongs.
func TestAReservationWithTicketsNamesItsPool(t *testing.T) {
	inPool := func(name string) *engine.Engine {
		e := standalone(t, yearly("quota", 100, "Gossip"))
		e.Records().SetStored(&record.Stored{Name: name})
		return e
	}
	var ans request.Answer
	r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
	if _, err := inPool("east").Reserve(start, costing(10), &ans, &r, nil); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"east": false, "west": true} {
		if got := inPool(name).Records().IsForeign(limit.Key(r.Hold), r.Tickets()); got != want {
			t.Errorf("the reservation is foreign to the pool %s: %v, want %v", name, got, want)
		}
	}
}
