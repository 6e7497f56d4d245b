package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Clients and operators see tokens, not prices. Of the 90 and 70 that are left, a client must leave 19
// for newcomers.
func TestFairShareShowsTokens(t *testing.T) {
	snapshot := compile(t, sharedRate(100))
	e := newEngine(t, snapshot)
	reservation := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 4}, Timeout: limit.Minute}
	if v := ask(e, start, costing(101)).Verdict; !v.Denied || v.RetryAfter != limit.Forever {
		t.Errorf("a cost above the burst: %+v", v)
	}
	var ans request.Answer
	if _, err := e.Reserve(start, costing(10), &ans, reservation, nil); err != nil || ans.Verdict.Remaining != 71 {
		t.Fatalf("%d are left after 10 of 100 (%v)", ans.Verdict.Remaining, err)
	}
	e.AskHold(start, hold.Ask{Op: hold.Settle, Hold: reservation.Hold, Number: 9, Cost: 30}, nil)
	_, reading, _ := e.Inspector().Look(start, policy.Name{Namespace: "shop", Policy: "web", Limit: "shared"}, []string{"a"})
	e.Inspector().Try(start, costing(5), &ans)
	usage := e.Inspector().Report().Usage[snapshot.Meters[0].Limit]
	if reading.Remaining != 51 || ans.Verdict.Remaining != 46 || usage.Admitted != 30 || usage.Limited != 101 {
		t.Errorf("after a real cost of 30: %d left, %d after 5 more, usage %+v", reading.Remaining, ans.Verdict.Remaining, usage)
	}
}

func TestFairShareWithAMinimum(t *testing.T) {
	g := newGoals(t)
	l := sharedRate(1000)
	l.Overrides = append(l.Overrides, policy.Override{Key: []string{"checkout"}, Minimum: 700})
	p := newPool(t, 1, 3, lan, compile(t, l))
	began := p.Now()
	all := []*tenant{{name: "checkout", perSecond: 2000}, {name: "2-a", perSecond: 2000}, {name: "1-b", perSecond: 2000}}
	p.serve(all...)
	p.Run(8 * limit.Second)
	for i, want := range []float64{700, 200, 100} {
		g.want(all[i].name, between(all[i].admitted, began, 3, 8), .97*want, 1.03*want)
	}
}

// callers are the parallel requests of clients that share slots.
type callers struct {
	traffic
	busy   map[string]limit.Span // time of all requests, by client
	denied map[string]int
}

// loop sends one request after the other. Each takes 100 to 500 ms.
func (s *callers) loop(name string) {
	s.number++
	call := func(cost limit.Amount) *request.Request {
		r := costing(cost)
		r.HTTP.Headers = request.Values{"x-api-key": name, "x-request-id": fmt.Sprint(s.number)}
		return r
	}
	take, release := call(1), call(-1)
	s.askAndWait(s.anyNode(), take, func(ans *request.Answer, _ limit.Span) {
		if ans.Outcome != request.Admitted {
			s.denied[name]++
			s.At(s.Now().Add(50*limit.Millisecond), func() { s.loop(name) })
			return
		}
		takes := spanOf(.1 + .4*s.Rand().Float64())
		s.highest = max(s.highest, s.inUse+1)
		s.inUse++
		s.busy[name] += takes
		s.At(s.Now().Add(takes), func() {
			s.inUse--
			s.askAndWait(s.anyNode(), release, func(*request.Answer, limit.Span) { s.loop(name) })
		})
	})
}

// Two greedy clients use all 100 slots. Then a modest one needs 10, and later the owner crashes.
func TestFairShareOfRequestsInFlight(t *testing.T) {
	suite.Only(t, suite.Long)
	g := newGoals(t)
	l := sharedRate(0)
	l.InFlight = exports().InFlight
	l.Rate = policy.Rate{}
	l.InFlight.Requests = 100
	link := lan
	link.Loss = 0 // a request that waits too long for the owner is denied
	for seed := range fairSeeds(1) {
		s := &callers{traffic{pool: newPoolFor(t, 100_000, seed, 10, link, compile(t, l))}, map[string]limit.Span{}, map[string]int{}}
		check := func(when string) {
			clear(s.busy)
			clear(s.denied)
			s.Run(10 * limit.Second)
			g.want("denials of the modest client "+when, float64(s.denied["1-modest"]), 0, 0)
			g.want("ratio of the greedy clients "+when, float64(s.busy["2-b"])/float64(s.busy["1-a"]), 1.85, 2.15)
			g.want("slots at work "+when, (s.busy["1-a"]+s.busy["2-b"]+s.busy["1-modest"]).Duration().Seconds()/10, 95, 101)
		}
		for range 150 {
			s.loop("1-a")
			s.loop("2-b")
		}
		s.Run(3 * limit.Second)
		for range 10 {
			s.loop("1-modest")
		}
		s.Run(limit.Second)
		check("after 1 s")
		s.kill(slices.IndexFunc(s.nodes, func(e *engine.Engine) bool { return len(e.Inspector().Report().Shares) > 0 }))
		s.announce()
		s.Run(slotTimeout + 2*limit.Second)
		check("after a crash")
		g.want("most requests in flight", float64(s.highest), 100, 100)
	}
}
