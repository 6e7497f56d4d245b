package engine_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

type idleWaiter struct{}

func (idleWaiter) Wake() {}

func TestARequestThatMayWaitIsPricedOnce(t *testing.T) {
	queue := perClient("queue", 1000, "1s", 0)
	queue.Wait = &policy.Wait{UpTo: "5s", Requests: 10}
	for _, turn := range []*queueing.Turn{nil, {Began: start, MaxWait: limit.Second}} {
		e := newEngine(t, compile(t, sharedRate(100), queue))
		req := client("a")
		var ans request.Answer
		req.Cost = 5
		if e.Decide(start, req, &ans, &engine.Attempt{Turn: turn, Waiter: idleWaiter{}}) || ans.Outcome != request.Admitted {
			t.Errorf("with the turn %v, the request waits or gets %v", turn, ans.Outcome)
		}
	}
}

// queuedSlots returns a limit on the requests in flight of each client, with a queue.
func queuedSlots(name string, requests int64) policy.Limit {
	l := perClient(name, 0, "", 0)
	l.InFlight = &policy.InFlight{Requests: requests, Timeout: "1m"}
	l.Wait = &policy.Wait{UpTo: "5s", Requests: 10}
	return l
}

// arriveInTurn sends one request that may wait for each of the clients, and returns what becomes of each at once.
func arriveInTurn(t *testing.T, e *engine.Engine, clients ...string) (results []string) {
	t.Helper()
	for i, name := range clients {
		var ans request.Answer
		r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i + 1)}, SlotsOnly: true, Turn: &queueing.Turn{Began: start, MaxWait: limit.Second}}
		req := client(name)
		req.Patience = limit.Millisecond // too short to wait for the return of a slot
		switch waits, err := e.Reserve(start, req, &ans, &r, idleWaiter{}); {
		case err != nil:
			t.Fatal(err)
		case waits:
			results = append(results, "waits")
		case ans.Outcome == request.Denied:
			results = append(results, "denied")
		default:
			results = append(results, "admitted")
		}
	}
	return results
}

// The names are swapped because they break a tie in the order of the queues.
func TestAClientOverItsOwnLimitKeepsNoSharedSlot(t *testing.T) {
	for ownName, sharedName := range map[string]string{"one": "two", "two": "one"} {
		shared := queuedSlots(sharedName, 2)
		shared.Key = nil
		e := standalone(t, shared, queuedSlots(ownName, 1))
		got := arriveInTurn(t, e, "greedy", "greedy", "modest")
		if want := []string{"admitted", "waits", "admitted"}; !slices.Equal(got, want) {
			t.Errorf("with the shared limit %q: got %v, want %v", sharedName, got, want)
		}
	}
}

// Waiting cannot help a request that another limit denies. A shadow limit denies nothing.
func TestARequestWaitsOnlyIfOtherSlotsAdmitIt(t *testing.T) {
	for _, c := range []struct {
		slots      int64
		mode, want string
	}{{2, "", "waits"}, {1, "", "denied"}, {1, policy.Shadow, "waits"}} {
		other := queuedSlots("other", c.slots)
		other.Wait = nil
		other.Mode = c.mode
		e := standalone(t, queuedSlots("queue", 1), other)
		if got := arriveInTurn(t, e, "a", "a")[1]; got != c.want {
			t.Errorf("%d slots in mode %q: got %q for the second request, want %q", c.slots, c.mode, got, c.want)
		}
	}
}
