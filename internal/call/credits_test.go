package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// prepaid returns a quota of 1,000 a month with some credits.
func prepaid(credits int) policy.Limit {
	return policy.Limit{
		Name: "monthly", Key: []string{"row['org']"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1000, Per: "Month"},
		Sharing: "Exact", Refunds: policy.RefundsDeny, Credits: &policy.Credits{Bought: fmt.Sprint(credits)},
	}
}

func compileWithCustomer(t *testing.T, l policy.Limit, paused bool) *policy.Snapshot {
	t.Helper()
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Paused: paused, Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{l}, Usage: policy.OpenAI,
		Table: &policy.Table{Name: "customers", Key: "request.path + 'a'"},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	rows := table.New()
	if err := rows.Put("a", []table.Field{{Column: "org", Value: "acme"}}); err != nil {
		t.Fatal(err)
	}
	s.Tables.Of(table.Name{Namespace: "shop", Name: "customers"}).Store(rows.Table())
	return s
}

func newCustomerPool(t *testing.T, seed uint64, l policy.Limit) *simulatedPool {
	return newSeededPool(t, seed, 3, compileWithCustomer(t, l, false))
}

// forSeeds runs a test with several seeds, which give the records and the holds different owners.
func forSeeds(t *testing.T, l policy.Limit, test func(*simulatedPool)) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l.Name = fmt.Sprint("monthly-", seed)
			test(newCustomerPool(t, seed, l))
		})
	}
}

// reserveJob returns the handle of a reservation.
func (p *simulatedPool) reserveJob(node int, estimate limit.Amount) string {
	p.t.Helper()
	r := &Reserve{Check: Check{Engine: p.nodes[node%len(p.nodes)], Request: webRequest(), Answer: new(request.Answer)}}
	r.Request.Cost = estimate
	r.Reservation = engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: 10 * limit.Minute}
	if err := p.run(r); err != nil || !r.granted {
		p.t.Fatalf("a reservation of %d gets %+v (%v)", estimate, r.Answer.Verdict, err)
	}
	return r.Handle()
}

func (p *simulatedPool) settling(node int, handle string, cost limit.Amount) Operation {
	p.t.Helper()
	e := p.nodes[node%len(p.nodes)]
	holds, err := ParseHandle(p.Now(), e, handle)
	if err != nil {
		p.t.Fatal(err)
	}
	return NewSettle(e, holds, cost, p.Rand().Uint64())
}

// runTogether runs operations that begin at the same instant.
func (p *simulatedPool) runTogether(ops ...Operation) {
	p.t.Helper()
	for ; len(ops) > 0; p.Run(limit.Millisecond) {
		ops = slices.DeleteFunc(ops, func(op Operation) bool {
			pending, err := op.Step(p.Now(), polling{})
			if err != nil {
				p.t.Fatal(err)
			}
			return !pending
		})
	}
}

func TestTheRealCostChoosesThePayer(t *testing.T) {
	for name, c := range map[string]struct {
		credits, rounds, parallel int
		estimate, cost            limit.Amount
		quota, spent              limit.Amount
	}{
		"high estimates, one after another": {5000, 100, 1, 600, 10, 1000, 0},
		"high estimates in parallel":        {5000, 10, 8, 400, 10, 800, 0},
		"holds that fill the whole quota":   {5000, 10, 8, 500, 10, 800, 0},
		"beyond the quota":                  {5000, 5, 4, 400, 100, 1000, 1000},
		"low estimates":                     {5000, 2, 4, 10, 300, 900, 1500},
		"a cost above the whole quota":      {5000, 2, 1, 10, 2000, 0, 4000},
		"a cost that fits neither":          {500, 1, 1, 10, 2000, 2000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			forSharings(t, prepaid(c.credits), func(t *testing.T, l policy.Limit) {
				p := newCustomerPool(t, 1, l)
				for round := range c.rounds {
					var handles []string
					for i := range c.parallel {
						handles = append(handles, p.reserveJob(round+i, c.estimate))
						p.Run(300 * limit.Millisecond) // for Gossip
					}
					for i, handle := range slices.Backward(handles) { // so those on the credits end while the quota is still held
						p.runTogether(p.settling(round+i+1, handle, c.cost))
						p.runTogether(p.settling(round+i+2, handle, c.cost))
						p.Run(300 * limit.Millisecond)
					}
				}
				p.expectUsed(c.quota, c.spent)
			})
		})
	}
}

func TestSimultaneousSettlementsDoNotShareTheRoom(t *testing.T) {
	for name, estimate := range map[string]limit.Amount{"from the quota": 10, "from the credits": 1001} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, prepaid(50_000), func(p *simulatedPool) {
				var settlements []Operation
				for i := range 12 {
					settlements = append(settlements, p.settling(i+1, p.reserveJob(i, estimate), 300))
				}
				p.runTogether(settlements...)
				p.expectUsed(900, 2700)
			})
		})
	}
}

func TestSimultaneousRepetitionsMoveACostOnce(t *testing.T) {
	for name, c := range map[string]struct{ estimate, cost, quota, spent limit.Amount }{
		"to the quota":   {2000, 300, 300, 0},
		"to the credits": {10, 1200, 0, 1200},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, prepaid(5000), func(p *simulatedPool) {
				handle := p.reserveJob(0, c.estimate)
				p.runTogether(p.settling(0, handle, c.cost), p.settling(1, handle, c.cost), p.settling(2, handle, c.cost))
				p.expectUsed(c.quota, c.spent)
				p.Run(10 * limit.Minute) // the owner forgets which settlement had its turn
				p.runTogether(p.settling(1, handle, c.cost), p.settling(2, handle, 7))
				p.expectUsed(c.quota, c.spent)
			})
		})
	}
}

func TestSimultaneousIncurredCostsDoNotShareTheRoom(t *testing.T) {
	l := prepaid(5000)
	l.Charge = policy.Always
	forSeeds(t, l, func(p *simulatedPool) {
		var checks []Operation
		for i := range 12 {
			c := &Check{Engine: p.nodes[i%3], Request: webRequest(), Answer: new(request.Answer)}
			c.Request.Cost = 300
			checks = append(checks, c)
		}
		p.runTogether(checks...)
		p.expectUsed(900, 2700)
	})
}

func TestACostDoesNotTakeTheRoomOfAnOpenHold(t *testing.T) {
	forSeeds(t, prepaid(5000), func(p *simulatedPool) {
		first, second := p.reserveJob(0, 1000), p.reserveJob(1, 1000)
		p.runTogether(p.settling(2, second, 100))
		p.Run(limit.Minute)
		if costs, _ := p.nodes[2].Driver().WaitingCosts(); costs != 1 {
			p.t.Errorf("%d costs wait for their payer, want 1", costs)
		}
		p.runTogether(p.settling(0, first, 950))
		p.Run(5 * limit.Second)
		p.expectUsed(950, 100)
		if costs, _ := p.nodes[2].Driver().WaitingCosts(); costs != 0 {
			p.t.Errorf("%d costs still wait, although real usage has filled the quota", costs)
		}
	})
}

func TestAStoppingNodeWaitsOnlyAMinuteForALongHold(t *testing.T) {
	for name, c := range map[string]struct{ cost, quota, spent limit.Amount }{
		"the job is cheap":       {10, 110, 0},
		"the job needs its room": {950, 100, 950},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, prepaid(5000), func(p *simulatedPool) {
				job := p.reserveJob(0, 1000)
				p.runTogether(p.settling(2, p.reserveJob(1, 500), 100))
				for node := range p.nodes {
					p.announceTo(node, 2)
				}
				p.Run(70 * limit.Second)
				if costs, _ := p.nodes[2].Driver().WaitingCosts(); costs != 0 {
					p.t.Errorf("%d costs still wait", costs)
				}
				p.crashLast()
				p.runTogether(p.settling(0, job, c.cost))
				p.expectUsed(c.quota, c.spent)
			})
		})
	}
}

func TestCreditsReserveNoAverageAboveTheClientsQuota(t *testing.T) {
	p := newCustomerPool(t, 1, modelBudget(5000))
	p.end(p.openStage(0, engine.Stage{Expected: &request.Usage{Output: 1000}}), used(1000))
	p.Run(limit.Second)
	p.expectAverage(3000)
	p.reserveJob(0, 10)
	p.expectUsedOrHeld(1000, 1000)
}

func TestAnExpiredHoldKeepsNoRoom(t *testing.T) {
	p := newCustomerPool(t, 1, prepaid(5000))
	late := p.reserveJob(0, 600)
	p.Run(11 * limit.Minute)
	p.runTogether(p.settling(1, p.reserveJob(1, 600), 600))
	p.runTogether(p.settling(2, late, 500))
	p.expectUsed(600, 500)
}

func TestACostMovesWithinTheDayOfItsReservation(t *testing.T) {
	p := newPoolAt(t, newYear.Add(limit.Day-limit.Minute), 1, 3, compileWithCustomer(t, prepaid(5000), false))
	toCredits, toQuota := p.reserveJob(0, 10), p.reserveJob(0, 2000)
	p.Run(2 * limit.Minute)
	p.runTogether(p.settling(1, toCredits, 1500))
	p.runTogether(p.settling(2, toQuota, 1000))
	p.expectUsed(1000, 1500)
}

func TestNoSettlementSpendsCreditsInAPause(t *testing.T) {
	l := prepaid(5000)
	p := newCustomerPool(t, 1, l)
	handle := p.reserveJob(0, 10)
	for _, paused := range []bool{true, false} {
		for _, e := range p.nodes {
			e.Driver().SetPolicy(p.Now(), compileWithCustomer(t, l, paused))
		}
		p.runTogether(p.settling(1, handle, 1500))
		p.Run(limit.Second)
	}
	p.expectUsed(1500, 0)
}

func TestAHandleNamesOnePayerWhileAnOlderEnforcerMaySettleIt(t *testing.T) {
	p := newCustomerPool(t, 1, prepaid(5000))
	for _, step := range []struct {
		isOlder, namesBoth bool
		lasts              limit.Span
	}{{true, false, 10 * limit.Minute}, {false, false, limit.Minute}, {false, true, 5 * limit.Minute}} { // it may be restarting
		members := []gossip.Member{{Name: "1", Address: "1", State: gossip.Alive, Older: step.isOlder}, {Name: "2", Address: "2", State: gossip.Alive}}
		p.nodes[0].Driver().SetView(p.Now(), gossip.View{Members: members})
		p.Run(step.lasts)
		holds, err := ParseHandle(p.Now(), p.nodes[1], p.reserveJob(0, 10))
		if err != nil || (holds.tickets[0].Alternative != nil) != step.namesBoth {
			t.Errorf("after %+v, the handle has %+v (%v)", step, holds.tickets, err)
		}
	}
}

func modelBudget(credits int) policy.Limit {
	l := prepaid(credits)
	l.Cost = "usage.output"
	return l
}

func TestModelCallsSpendCreditsOnlyBeyondTheQuota(t *testing.T) {
	forSeeds(t, modelBudget(50_000), func(p *simulatedPool) {
		for _, want := range [][]limit.Amount{{360, 0}, {720, 0}, {990, 90}, {990, 450}} {
			var calls []*Reserve
			for i := range 4 {
				calls = append(calls, p.openStage(i%3, engine.Stage{Expected: &request.Usage{Output: 4000}}))
			}
			for _, r := range slices.Backward(calls) {
				p.end(r, used(90))
				p.Run(10 * limit.Millisecond)
			}
			p.expectUsed(want...)
		}
	})
}

func TestAWebSocketGoesOnWithTheCredits(t *testing.T) {
	forSharings(t, modelBudget(500), func(t *testing.T, l policy.Limit) {
		p := newCustomerPool(t, 1, l)
		r := p.openStage(0, engine.Stage{Expected: &request.Usage{}})
		responses := 0
		for h := &r.Holds().responses[0]; !r.Engine.UsedUp(p.Now(), h) && responses < 20; responses++ {
			r.Engine.ChargeResponse(p.Now(), h, nil, used(300))
			p.Run(limit.Second)
		}
		p.end(r, &request.Response{Status: 101, Usage: request.Usage{Final: true}})
		p.expectUsed(1200, 600) // the quota pays three, the credits one, and then each gets a debt
	})
}

// startInBackground makes a call whose estimate stays charged, under the ID r1.
func (p *simulatedPool) startInBackground(node int, output int64) {
	estimate := request.Usage{Output: output, Estimated: true}
	r := p.openStage(node, engine.Stage{Expected: &estimate})
	op := NewEnd(r.Engine, r.Holds(), -1, r.Request, &request.Response{Status: 200, Usage: estimate}, 1)
	op.deferCosts(p.Now(), r.Holds().responses, "r1")
	op.Send(p.Now())
}

func TestCallsBesideABackgroundResponseGetTheirCreditsBack(t *testing.T) {
	forSeeds(t, modelBudget(50_000), func(p *simulatedPool) {
		p.startInBackground(0, 990)
		for node := range p.nodes {
			p.Run(limit.Minute)
			p.end(p.openStage(node, engine.Stage{Expected: &request.Usage{Output: 200}}), used(100))
		}
		stored := used(50)
		stored.Background = "r1"
		p.runTogether(&settleDeferred{engine: p.nodes[1], holds: p.openStage(1, engine.Stage{Stored: true}).Reservation.Stage.Skipped, resp: stored})
		p.Run(5 * limit.Second)
		p.expectUsed(350, 0)
	})
}

func TestAnEstimateThatStaysChargedDoesNotOverdrawTheQuota(t *testing.T) {
	for name, c := range map[string]struct {
		credits      int
		start        func(*simulatedPool)
		quota, spent limit.Amount
	}{
		"in the background": {5000, func(p *simulatedPool) { p.startInBackground(1, 4000) }, 500, 4000},
		"never settled":     {5000, func(p *simulatedPool) { p.reserveJob(1, 800) }, 500, 800},
		"with room":         {5000, func(p *simulatedPool) { p.reserveJob(1, 500) }, 1000, 0},
		"too few credits":   {100, func(p *simulatedPool) { p.reserveJob(1, 800) }, 1300, 0},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, modelBudget(c.credits), func(p *simulatedPool) {
				p.end(p.openStage(0, engine.Stage{Expected: &request.Usage{Output: 500}}), used(500))
				p.Run(limit.Second)
				c.start(p)
				p.expectUsedOrHeld(c.quota, c.spent)
			})
		})
	}
}

// The copy at the first node has the expired estimate, and may lack its settlement.
func TestALateSettlementAtAnotherNodeMakesRoomInTheQuota(t *testing.T) {
	forSeeds(t, modelBudget(5000), func(p *simulatedPool) {
		late := p.reserveJob(1, 1000)
		p.Run(11 * limit.Minute)
		onCredits := p.reserveJob(0, 400)
		p.expectUsedOrHeld(1000, 400)
		p.runTogether(p.settling(1, late, 100))
		p.Run(limit.Second)
		p.runTogether(p.settling(0, onCredits, 300))
		p.expectUsed(400, 0)
	})
}

// A node that has not seen the client yet believes that the credits have room for the whole estimate.
func TestTheLastTokensOfAQuotaAdmitACallAfterTheCreditsAreSpent(t *testing.T) {
	forSeeds(t, modelBudget(2000), func(p *simulatedPool) {
		for _, cost := range []int64{2000, 900} {
			p.end(p.openStage(0, engine.Stage{Expected: &request.Usage{Output: cost}}), used(cost))
			p.Run(limit.Minute)
		}
		for node := range p.nodes {
			p.end(p.openStage(node, engine.Stage{Expected: &request.Usage{Output: 800}}), used(10))
			p.Run(limit.Second)
		}
		p.expectUsed(930, 2000)
	})
}

// Otherwise a stopping enforcer would wait for such a client until its drain time is over.
func TestNewCallsLeaveRoomForAWaitingCost(t *testing.T) {
	forSeeds(t, modelBudget(500_000), func(p *simulatedPool) {
		open := func(node int) *Reserve { return p.openStage(node, engine.Stage{Expected: &request.Usage{Output: 500}}) }
		calls := []*Reserve{open(1), open(1), open(1), open(1)}
		p.end(open(0), used(5))
		for range 20 {
			p.end(calls[0], used(1))
			calls = append(calls[1:], open(1))
			p.Run(500 * limit.Millisecond)
		}
		if costs, _ := p.nodes[0].Driver().WaitingCosts(); costs != 0 {
			p.t.Errorf("%d costs still wait", costs)
		}
	})
}

func TestCallsThatSpanTheEndOfAPeriod(t *testing.T) {
	for name, c := range map[string]struct{ before, estimate, cost, inNewPeriod, spent limit.Amount }{
		"from the credits to the new period": {0, 3000, 400, 400, 0},
		"too much for the new period":        {0, 3000, 1400, 0, 1400},
		"too much for the old period":        {800, 100, 500, 500, 0},
		"too much for both periods":          {800, 100, 1500, 0, 1500},
		"room in the old period":             {500, 100, 500, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				l := prepaid(5000)
				l.Name = fmt.Sprint("monthly-", seed)
				p := newPoolAt(t, newYear.Add(-limit.Minute), seed, 3, compileWithCustomer(t, l, false))
				if c.before > 0 {
					p.runTogether(p.settling(0, p.reserveJob(0, c.before), c.before))
					p.Run(limit.Second)
				}
				handle := p.reserveJob(1, c.estimate)
				p.Run(5 * limit.Minute)
				p.runTogether(p.settling(2, handle, c.cost))
				p.runTogether(p.settling(0, handle, c.cost))
				p.expectUsed(c.inNewPeriod, c.spent)
			}
		})
	}
}

func TestABackgroundResponseIsPaidOnceByItsRealCost(t *testing.T) {
	p := newCustomerPool(t, 1, modelBudget(50_000))
	running := p.openStage(0, engine.Stage{Expected: &request.Usage{Output: 1000}})
	p.startInBackground(1, 4000)
	p.end(running, used(100))
	p.expectUsedOrHeld(100, 4000)
	stored := used(700)
	stored.Background = "r1"
	for node, e := range p.nodes {
		p.runTogether(&settleDeferred{engine: e, holds: p.openStage(node, engine.Stage{Stored: true}).Reservation.Stage.Skipped, resp: stored})
		p.expectUsed(800, 0)
	}
	for _, h := range p.openStage(0, engine.Stage{Stored: true}).Reservation.Stage.Skipped {
		p.nodes[0].ChargeResponse(p.Now(), &h, nil, used(50))
	}
	p.expectUsed(850, 0)
}

// A node without the record takes a late cost for an excess, until it learns that the estimate has stayed charged.
func TestARecordThatArrivesDuringASettlementCausesNoRefund(t *testing.T) {
	forSeeds(t, modelBudget(5000), func(p *simulatedPool) {
		for node, e := range p.nodes {
			r := p.openStage((node+1)%3, engine.Stage{Expected: &request.Usage{Output: 200}})
			p.Run(10 * limit.Minute)
			settlement := p.settling(node, r.Handle(), 50)
			e.Records().Fetch(p.Now(), r.Holds().tickets[0].Key, nil)
			p.runTogether(settlement)
		}
		p.expectUsed(150, 0)
	})
}
