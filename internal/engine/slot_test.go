package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

const (
	slots       = 20
	slotTimeout = 3 * limit.Second
)

// exports returns a limit of 20 requests in flight for each client. A request with an ID can return
// its slot.
func exports() policy.Limit {
	l := perClient("exports", 0, "", 0)
	l.Rate = policy.Rate{}
	l.InFlight = &policy.InFlight{Requests: slots, Timeout: "3s", Slot: "request.headers['x-request-id']"}
	return l
}

// identified returns a request with an ID. A cost of 1 takes its slot, and -1 returns it.
func identified(id string, cost limit.Amount) *request.Request {
	r := costing(cost)
	r.HTTP.Headers = request.Values{"x-api-key": "a", "x-request-id": id}
	return r
}

// traffic are parallel requests of one client, at any node.
type traffic struct {
	*pool
	number                 int
	inUse, highest, served int
	until                  limit.Instant
}

func (s *traffic) anyNode() int {
	for {
		if i := s.Rand().IntN(len(s.nodes)); s.nodes[i] != nil {
			return i
		}
	}
}

// send sends one request after the other. A fifth of the callers dies, and does not return the slot.
func (s *traffic) send() {
	if s.Now() >= s.until {
		return
	}
	s.number++
	id := fmt.Sprint(s.number)
	began := s.Now()
	s.askAndWait(s.anyNode(), identified(id, 1), func(ans *request.Answer, _ limit.Span) {
		if ans.Outcome != request.Admitted {
			s.At(s.Now().Add(50*limit.Millisecond), s.send)
			return
		}
		s.inUse++
		s.served++
		s.highest = max(s.highest, s.inUse)
		if s.Rand().IntN(5) == 0 {
			s.At(began.Add(slotTimeout), func() { s.inUse-- })
			s.At(began.Add(slotTimeout+limit.Second), s.send)
			return
		}
		s.At(s.Now().Add(limit.Span(s.Rand().Int64N(int64(limit.Second)))), func() {
			s.inUse--
			s.askAndWait(s.anyNode(), identified(id, -1), func(*request.Answer, limit.Span) { s.send() })
		})
	})
}

// A pool never has more requests in flight than the limit, also while a node crashes. Each slot is
// back a second after its timeout.
func TestRequestsInFlight(t *testing.T) {
	for seed := range seeds(5) {
		s := &traffic{pool: newPool(t, seed, 5, lan, compile(t, exports()))}
		s.Run(limit.Second)
		s.until = s.Now().Add(12 * limit.Second)
		for range 50 {
			s.At(s.Now().Add(limit.Span(s.Rand().Int64N(int64(20*limit.Millisecond)))), s.send)
		}
		s.Run(5 * limit.Second)
		s.kill(int(seed % 5))
		s.At(s.Now().Add(limit.Second), func() {
			for i, e := range s.nodes {
				if e != nil {
					e.Driver().SetView(s.Now(), without(s.view(i), s.addrs[seed%5]))
				}
			}
		})
		s.Run(7*limit.Second + slotTimeout + limit.Second)
		free := 0
		for i := range slots + 5 {
			s.askAndWait(s.anyNode(), identified(fmt.Sprint("last ", i), 1), func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome == request.Admitted {
					free++
				}
			})
			s.Run(100 * limit.Millisecond)
		}
		t.Logf("seed %d: %d requests served", seed, s.served)
		if s.highest != slots || free != slots {
			t.Errorf("seed %d: at most %d requests in flight, and %d slots afterwards, want %d", seed, s.highest, free, slots)
		}
	}
}

// A caller may repeat a request with the same ID.
func TestAnIDIsUsedAgain(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, exports()))
	p.Run(limit.Second)
	for i := range 3 * slots {
		for _, cost := range []limit.Amount{1, -1} {
			p.askAndWait(p.Rand().IntN(3), identified("the same", cost), func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome != request.Admitted {
					t.Errorf("request %d with cost %d: %v", i, cost, ans.Outcome)
				}
			})
			p.Run(100 * limit.Millisecond)
		}
	}
}

// Callers that send no ID are limited too.
func TestASlotMayLackItsDescriptor(t *testing.T) {
	l := exports()
	l.Key = []string{"descriptor['customer']"}
	l.InFlight.Slot = "descriptor['request_id']"
	e := newEngine(t, compile(t, l))
	call := func(entries ...request.Entry) request.Outcome {
		return ask(e, start, &request.Request{Domain: "web", Cost: 1, Descriptors: []request.Descriptor{{Entries: entries}}}).Outcome
	}
	customer := request.Entry{Key: "customer", Value: "acme"}
	for i := range slots {
		if got := call(customer, request.Entry{Key: "request_id", Value: fmt.Sprint(i)}); got != request.Admitted {
			t.Fatalf("request %d: %v", i, got)
		}
	}
	if got := call(customer); got != request.Denied {
		t.Errorf("without an ID, with all slots in use: %v", got)
	}
}

// Requests that cannot return a slot take none, and are denied while all are in use. A denied
// request costs the other limits nothing.
func TestRequestsWithoutAnID(t *testing.T) {
	e := newEngine(t, compile(t, exports(), perClient("hourly", 100, "1h", 100)))
	for i := range slots {
		if got := ask(e, start, client("a")).Outcome; got != request.Admitted {
			t.Fatalf("%d slots in use: a request without an ID is %v", i, got)
		}
		if got := ask(e, start, identified(fmt.Sprint(i), 1)); got.Outcome != request.Admitted || got.Applied[0].Remaining != limit.Amount(slots-1-i) {
			t.Fatalf("%d slots in use: %v with %d left", i, got.Outcome, got.Applied[0].Remaining)
		}
	}
	var tried request.Answer
	e.Inspector().Try(start, client("a"), &tried)
	if tried.Outcome != request.Denied {
		t.Errorf("Try with all slots in use: %v", tried.Outcome)
	}
	e.Inspector().Try(start, client("b"), &tried)
	if tried.Outcome != request.Admitted {
		t.Errorf("Try for another client: %v", tried.Outcome)
	}
	for _, req := range []*request.Request{client("a"), identified("another", 1)} {
		ans := ask(e, start, req)
		if ans.Outcome != request.Denied || ans.Verdict.RetryAfter <= 0 || ans.Applied[1].Remaining != 100-2*slots {
			t.Errorf("with all slots in use: %v, retry after %v, %d left of the other limit", ans.Outcome, ans.Verdict.RetryAfter.Duration(), ans.Applied[1].Remaining)
		}
	}
	ask(e, start, identified("never taken", -1))
	if got := ask(e, start, client("a")).Outcome; got != request.Denied {
		t.Errorf("%v after the return of a slot that was never taken", got)
	}
	ask(e, start, identified("7", -1))
	if got := ask(e, start, client("a")).Outcome; got != request.Admitted {
		t.Errorf("%v after the return of a slot", got)
	}
}

// A reservation takes a slot, and its settlement returns it.
func TestReservationsTakeSlots(t *testing.T) {
	e := newEngine(t, compile(t, exports()))
	var ans request.Answer
	var last hold.Handle
	reserve := func(i int) request.Outcome {
		t.Helper()
		r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i)}, Timeout: limit.Second}
		if _, err := e.Reserve(start, client("a"), &ans, r, nil); err != nil {
			t.Fatal(err)
		}
		last = r.Handle()
		return ans.Outcome
	}
	for i := range slots {
		if got := reserve(i); got != request.Admitted {
			t.Fatalf("reservation %d: %v", i, got)
		}
	}
	settled := last
	if got := reserve(slots); got != request.Denied {
		t.Errorf("with all slots in use: %v", got)
	}
	for i, id := range settled.IDs() {
		if got := e.AskHold(start, hold.Ask{Op: hold.Settle, Hold: id, Number: uint64(i + 2), Cost: 7}, nil); got != hold.Done {
			t.Errorf("settled: %v", got)
		}
	}
	if got := reserve(slots + 1); got != request.Admitted {
		t.Errorf("after the settlement of one: %v", got)
	}
}

// A proxy that sees the end of a request takes its slots, and charges its cost at once.
func TestSlotsWithoutReservedTokens(t *testing.T) {
	e := newEngine(t, compile(t, exports(), perClient("hourly", 100, "1h", 100)))
	var ans request.Answer
	for i := range 3 * slots {
		r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i)}, SlotsOnly: true}
		if _, err := e.Reserve(start, client("a"), &ans, r, nil); err != nil || ans.Outcome != request.Admitted {
			t.Fatalf("request %d: %v, %v", i, ans.Outcome, err)
		}
		if got, want := ans.Applied[1].Remaining, limit.Amount(99-i); got != want {
			t.Fatalf("request %d: %d left, want %d", i, got, want)
		}
		ids := r.Handle().IDs()
		if len(ids) != 2 {
			t.Fatalf("request %d has the holds %v", i, ids)
		}
		e.AskHold(start, hold.Ask{Op: hold.Settle, Hold: ids[1], Number: uint64(i + 2)}, nil)
	}
}

// A limit on requests in flight that is not asked, because an override of another limit denies the
// client, has denied nothing.
func TestALimitThatIsNotAsked(t *testing.T) {
	banned := perClient("banned", 100, "1h", 100)
	banned.Overrides = []policy.Override{{Key: []string{"a"}, Deny: true}}
	e := newEngine(t, compile(t, exports(), banned))
	ans := ask(e, start, client("a"))
	if ans.Outcome != request.Denied || ans.Applied[0].Denied || ans.Applied[0].Remaining != slots || !ans.Applied[1].Denied {
		t.Errorf("%v by %+v", ans.Outcome, ans.Applied)
	}
}

func TestADeniedReservationKeepsNoShadowSlot(t *testing.T) {
	trial := exports()
	trial.Mode = policy.Shadow
	e := newEngine(t, compile(t, trial, perClient("hourly", 1, "1h", 1)))
	var ans request.Answer
	for i := range 5 {
		if _, err := e.Reserve(start, client("a"), &ans, &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i)}, SlotsOnly: true}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := ask(e, start, client("a")).Applied[0].Remaining; got != slots-1 {
		t.Errorf("%d slots are free after one admitted request, want %d", got, slots-1)
	}
}
