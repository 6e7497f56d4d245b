package call

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func webRequest() *request.Request {
	return &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{}}
}

// opening returns the operation of Frontend.Open at a node.
func (p *simulatedPool) opening(node int) *Reserve {
	r := &Reserve{Check: Check{Engine: p.nodes[node], Request: webRequest(), Answer: new(request.Answer)}, Reservation: newExchangeReservation(0)}
	r.Reservation.Hold = hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}
	return r
}

func (p *simulatedPool) open(node int) *Reserve {
	p.t.Helper()
	r := p.opening(node)
	if err := p.run(r); err != nil || !r.granted {
		p.t.Fatalf("node %d answers %v, %+v (%v)", node, r.Answer.Outcome, r.Answer.Verdict, err)
	}
	return r
}

// end is Exchange.End.
func (p *simulatedPool) end(r *Reserve, resp *request.Response) {
	if op := NewEnd(r.Engine, r.Holds(), -1, r.Request, resp, p.Rand().Uint64()); op.mustWait() {
		_ = p.run(op)
	} else {
		op.Send(p.Now())
	}
}

func (p *simulatedPool) settleItemized(node int, handle string, s request.Settlement) error {
	op, err := NewItemized(p.Now(), p.nodes[node], handle, &s, p.Rand().Uint64())
	if err != nil {
		return err
	}
	return p.run(op)
}

func (p *simulatedPool) setPolicy(limits ...policy.Limit) {
	for _, e := range p.nodes {
		e.Driver().SetPolicy(p.Now(), compile(p.t, limits...))
	}
}

// crashLast stops the last node, and lets the others notice that.
func (p *simulatedPool) crashLast() {
	p.nodes = p.nodes[:len(p.nodes)-1]
	p.announce(4 * limit.Second)
}

// expectUsed compares the balances at the first node. No hold may be open.
func (p *simulatedPool) expectUsed(want ...limit.Amount) {
	p.t.Helper()
	for i, b := range p.settledBalances() {
		if b.Used != want[i] || b.Held != 0 {
			p.t.Errorf("limit %d: %d used and %d held, want %d and 0", i, b.Used, b.Held, want[i])
		}
	}
}

func (p *simulatedPool) expectUsedOrHeld(want ...limit.Amount) {
	p.t.Helper()
	for i, b := range p.settledBalances() {
		if b.Used+b.Held != want[i] {
			p.t.Errorf("limit %d: %d used and %d held, want %d in all", i, b.Used, b.Held, want[i])
		}
	}
}

// settledBalances returns the balance of each limit, once the nodes have exchanged their changes.
func (p *simulatedPool) settledBalances() []request.Balance {
	p.t.Helper()
	p.Run(2 * limit.Second)
	op := &Balance{Engine: p.nodes[0]}
	op.Accounts, _ = op.Engine.Inspector().Accounts(webRequest())
	if err := p.run(op); err != nil {
		p.t.Fatal(err)
	}
	return op.Result
}

// expectAverage makes all nodes expect a cost of the first limit.
func (p *simulatedPool) expectAverage(cost limit.Amount) {
	for _, e := range p.nodes {
		e.ObserveCost([]uint64{e.Snapshot().Meters[0].Limit}, cost)
	}
}

func forSharings(t *testing.T, l policy.Limit, f func(*testing.T, policy.Limit)) {
	for _, l.Sharing = range []string{"Gossip", "Exact"} {
		t.Run(l.Sharing, func(t *testing.T) { f(t, l) })
	}
}

func TestOfAHundredParallelLoginsFivePass(t *testing.T) {
	logins := daily(5, failedLogin)
	logins.Sharing = "Exact"
	p := newSimulatedPool(t, 3, compile(t, logins))
	for _, status := range []int{200, 401} { // the first five return their tokens
		var admitted []*Reserve
		waiting := map[int]*Reserve{}
		for i := range 100 {
			waiting[i] = p.opening(i % 3)
		}
		for ; len(waiting) > 0; p.Run(limit.Millisecond) {
			for i := range 100 {
				r := waiting[i]
				if r == nil {
					continue
				}
				if pending, _ := r.Step(p.Now(), polling{}); !pending {
					delete(waiting, i)
				}
				if r.granted {
					admitted = append(admitted, r)
				}
			}
		}
		if len(admitted) != 5 {
			t.Errorf("%d attempts with status %d pass", len(admitted), status)
		}
		for _, r := range admitted {
			p.end(r, &request.Response{Status: status})
		}
		p.Run(2 * limit.Second)
	}
	p.expectUsed(5)
}

func TestAnAverageLocksNoClientOut(t *testing.T) {
	forSharings(t, daily(1000, "usage.output"), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 5, compile(t, l))
		p.expectAverage(400)
		first := p.open(0)
		if estimate := first.Holds().responses[0].Estimate; estimate != 400 {
			t.Errorf("the estimate is %d", estimate)
		}
		p.end(first, used(970))
		for node := range p.nodes {
			p.Run(limit.Second)
			p.end(p.open(node), used(6))
		}
		p.expectUsed(1000)
		if last := p.opening(0); p.run(last) != nil || last.granted {
			t.Error("a client without tokens is admitted")
		}
	})
}

func TestOpenHoldsMakeAClientWaitOnlyBriefly(t *testing.T) {
	forSharings(t, daily(1, failedLogin), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 5, compile(t, l))
		waits := func() (all []limit.Span) {
			p.Run(limit.Second)
			for node := range p.nodes {
				r := p.opening(node)
				_ = p.run(r)
				all = append(all, r.Answer.Verdict.RetryAfter)
			}
			return all
		}
		login := p.open(0)
		if got := waits(); slices.Min(got) == 0 || slices.Max(got) > limit.Second {
			t.Errorf("while a request runs, the nodes answer with the waits %v", got)
		}
		p.end(login, &request.Response{Status: 401})
		p.Run(4 * limit.Second)
		waits() // some nodes learn of the settlement only now
		if got := waits(); slices.Min(got) < limit.Hour {
			t.Errorf("after it has failed, the waits are %v", got)
		}
	})
}

func TestAnEstimateOutlivesItsNode(t *testing.T) {
	forSharings(t, daily(1000, "usage.output"), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 3, compile(t, l))
		p.expectAverage(400)
		p.open(2)
		handle := p.open(2).Handle()
		p.Run(limit.Second)
		p.crashLast()
		for node, output := range []int64{30, 70} { // only the first counts
			if err := p.settleItemized(node, handle, request.Settlement{Response: used(output)}); err != nil {
				t.Error(err)
			}
		}
		p.Run(responseTimeout)
		p.expectUsed(430)
	})
}

func TestARequestEndsAfterThePoolHasChanged(t *testing.T) {
	other := daily(1000, "")
	cheaper := daily(1000, "usage.output / 10")
	short := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1000, Per: "1s"}}
	for name, change := range map[string]func(*simulatedPool, policy.Limit){
		"more nodes": func(p *simulatedPool, _ policy.Limit) {
			for range 3 {
				p.add(p.nodes[0].Snapshot())
				p.announce(2 * limit.Second)
			}
		},
		"another cost": func(p *simulatedPool, l policy.Limit) {
			l.Cost = cheaper.Cost
			p.setPolicy(l, other)
		},
		"no response cost": func(p *simulatedPool, l policy.Limit) {
			l.Cost = ""
			p.setPolicy(l, other)
		},
		"another limit loses its records": func(p *simulatedPool, l policy.Limit) { p.setPolicy(l, short) },
	} {
		t.Run(name, func(t *testing.T) {
			forSharings(t, daily(1000, "usage.output"), func(t *testing.T, l policy.Limit) {
				p := newSimulatedPool(t, 3, compile(t, l, other))
				r := p.open(1)
				p.Run(limit.Second)
				change(p, l)
				p.end(r, used(300))
				p.Run(2 * limit.Second)
				p.setPolicy(l)
				p.expectUsed(300)
			})
		})
	}
}

func TestAKeptEstimateReachesTheRecordThatItsLimitHasLost(t *testing.T) {
	forSharings(t, daily(1000, ""), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 3, compile(t, l))
		r := p.opening(1)
		r.Request.Cost = 70
		r.Reservation = engine.Reservation{Hold: r.Reservation.Hold, Timeout: limit.Hour}
		if err := p.run(r); err != nil {
			t.Fatal(err)
		}
		p.Run(limit.Second)
		mistake := l
		mistake.Rate.Per = "1s"
		p.setPolicy(mistake)
		p.Run(2 * limit.Second)
		if err := p.run(newSettle(r.Engine, r.Holds(), keepEstimate, nil, p.Rand().Uint64())); err != nil {
			t.Fatal(err)
		}
		p.Run(2 * limit.Second)
		p.setPolicy(l)
		p.expectUsed(70)
	})
}

// FairShare has no records, unlike the limit beside it.
func TestResponseCostsWithoutRecords(t *testing.T) {
	fair := policy.Limit{Algorithm: policy.FairShare, Rate: policy.Rate{Requests: 1000, Per: "24h"}, Key: []string{"request.host"}, Cost: "usage.output * 2"}
	for name, end := range map[string]func(*simulatedPool, *Reserve){
		"End": func(p *simulatedPool, r *Reserve) { p.end(r, used(400)) },
		"Settle": func(p *simulatedPool, r *Reserve) {
			for node := range p.nodes {
				if err := p.settleItemized(node, r.Handle(), request.Settlement{Response: used(400)}); err != nil {
					p.t.Error(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSimulatedPool(t, 3, compile(t, daily(1000, "usage.output"), fair, policy.Limit{InFlight: &policy.InFlight{Requests: 2, Timeout: "1m"}}))
			end(p, p.open(0))
			p.Run(2 * limit.Second)
			var ans request.Answer
			_ = p.run(&Check{Engine: p.nodes[0], Request: webRequest(), Answer: &ans})
			tokens := ans.Applied[0].Remaining
			shared := ans.Applied[1].Remaining
			slots := ans.Applied[2].Remaining
			if tokens != 600 || shared > 250 || slots != 2 {
				t.Errorf("%d tokens, %d shared tokens and %d slots are left", tokens, shared, slots)
			}
		})
	}
}

// reserveAll is /v1/reserve with a cost of 10.
func (p *simulatedPool) reserveAll() string {
	r := p.opening(0)
	r.Request.Cost = 10
	r.Reservation = engine.Reservation{Hold: r.Reservation.Hold, Timeout: limit.Minute}
	if err := p.run(r); err != nil {
		p.t.Fatal(err)
	}
	return r.Handle()
}

func TestWhatAnItemizedSettlementCharges(t *testing.T) {
	skipped := daily(1000, "usage.output")
	skipped.When = []string{"request.path == '/other'"}
	type costs = map[string]limit.Amount
	for name, c := range map[string]struct {
		request.Settlement
		want []limit.Amount
	}{
		"named costs":          {request.Settlement{Costs: costs{"web/limit-0": 5, "web/limit-2": 0}}, []limit.Amount{5, 1, 0}},
		"a response":           {request.Settlement{Response: used(30)}, []limit.Amount{30, 0, 10}},
		"a cost":               {request.Settlement{Cost: new(limit.Amount(7))}, []limit.Amount{7, 7, 7}},
		"all three":            {request.Settlement{Costs: costs{"web/limit-0": 5}, Response: used(30), Cost: new(limit.Amount(7))}, []limit.Amount{5, 0, 7}},
		"usage without status": {request.Settlement{Response: &request.Response{Usage: used(30).Usage}}, []limit.Amount{30, 1, 10}},
		"a limit without hold": {request.Settlement{Costs: costs{"web/limit-3": 5}}, []limit.Amount{10, 1, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSimulatedPool(t, 2, compile(t, daily(1000, "usage.output"), daily(1000, failedLogin), daily(1000, ""), skipped))
			if err := p.settleItemized(1, p.reserveAll(), c.Settlement); err != nil {
				t.Error(err)
			}
			p.expectUsed(c.want...)
		})
	}
}

func TestAnItemizedSettlementThatDoesNotFitHasNoEffect(t *testing.T) {
	short := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 100, Per: "1s"}}
	p := newSimulatedPool(t, 1, compile(t, daily(1000, "usage.output + size(request.path)"), daily(1000, "2"), short, policy.Limit{InFlight: &policy.InFlight{Requests: 2, Timeout: "1m"}}))
	handle := p.reserveAll()
	for i, reason := range []string{"reads the request too", "final cost", "share one cost", "inFlight", "no such limit"} {
		s := request.Settlement{Response: used(30)}
		if i > 0 {
			s.Costs = map[string]limit.Amount{"web/limit-0": 9, fmt.Sprint("web/limit-", i): 1}
		}
		if err := p.settleItemized(0, handle, s); !errors.Is(err, ErrInvalidSettlement) || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
	}
	if err := p.settleItemized(0, handle, request.Settlement{Response: used(30), Request: &request.Request{HTTP: &request.HTTP{Path: "/a"}}}); err != nil {
		t.Error(err)
	}
	p.expectUsed(32, 2, 0, 0)
}

func TestAnItemizedSettlementMayUseAFormerName(t *testing.T) {
	l := daily(1000, "usage.output")
	l.Formerly = &policy.FormerName{Policy: "api", Limit: "daily"}
	p := newSimulatedPool(t, 2, compile(t, l))
	for _, name := range []string{"api/daily", "web/limit-0"} {
		if err := p.settleItemized(1, p.reserveAll(), request.Settlement{Costs: map[string]limit.Amount{name: 5}}); err != nil {
			t.Error(err)
		}
	}
	p.expectUsed(10)
}

func TestAnItemizedSettlementWhileThePolicyChanges(t *testing.T) {
	first, second := daily(1000, "usage.output"), daily(1000, "usage.output")
	p := newSimulatedPool(t, 2, compile(t, first))
	p.nodes[0].Driver().SetPolicy(p.Now(), compile(t, first, second))
	handle := p.reserveAll()
	s := request.Settlement{Costs: map[string]limit.Amount{"web/limit-0": 5, "web/limit-1": 6}}
	if err := p.settleItemized(1, handle, s); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("a node that lacks the policy answers %v", err)
	}
	p.setPolicy(first)
	if err := p.settleItemized(1, handle, s); err != nil {
		t.Errorf("after the deletion of a limit: %v", err)
	}
	p.expectUsed(5)
}

func TestEachNodeTellsRunningRequestsFromAUsedUpBudget(t *testing.T) {
	forSharings(t, daily(1000, "usage.output"), func(t *testing.T, l policy.Limit) {
		for _, hasEnded := range []bool{false, true} {
			p := newSimulatedPool(t, 5, compile(t, l))
			first := p.openStage(0, engine.Stage{Expected: &request.Usage{Output: 1000}})
			if hasEnded {
				p.end(first, used(1000))
			}
			p.Run(limit.Minute)
			for node := range p.nodes {
				r := p.opening(node)
				if err := p.run(r); err != nil || r.granted || r.Answer.Verdict.OnlyHeld == hasEnded {
					t.Errorf("the first request has ended: %t; node %d answers %+v (%v)", hasEnded, node, r.Answer.Verdict, err)
				}
			}
		}
	})
}

func TestEachNodeTellsACheckThatOnlyHoldsFillItsQuota(t *testing.T) {
	forSharings(t, daily(1000, ""), func(t *testing.T, l policy.Limit) {
		for _, cost := range []limit.Amount{0, 1} {
			for _, hasEnded := range []bool{false, true} {
				p := newSimulatedPool(t, 5, compile(t, l))
				handle := p.reserveJob(0, 1000)
				if hasEnded {
					p.runTogether(p.settling(0, handle, 1000))
				}
				p.Run(limit.Minute)
				for _, e := range p.nodes {
					c := &Check{Engine: e, Request: webRequest(), Answer: new(request.Answer)}
					c.Request.Cost = cost
					err := p.run(c)
					if v := c.Answer.Verdict; err != nil || !v.Denied || v.OnlyHeld == hasEnded || (v.RetryAfter > limit.Second) != hasEnded {
						t.Errorf("the job has ended: %t; a cost of %d gets %+v (%v)", hasEnded, cost, v, err)
					}
				}
			}
		}
	})
}

func TestAHoldDoesNotGrowToTheAverageOfOtherClients(t *testing.T) {
	p := newSimulatedPool(t, 1, compile(t, daily(1000, "usage.total")))
	p.expectAverage(3000)
	p.reserveJob(0, 800)
	p.expectUsedOrHeld(1000)
}
