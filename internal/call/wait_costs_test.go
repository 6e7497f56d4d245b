package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// The tokens of a costly request take 8 s to refill, and a modest client uses a fifth of the rate.
func TestACostlyRequestDelaysNoModestClient(t *testing.T) {
	oneClient := func(int) string { return "costly" }
	for name, c := range map[string]struct {
		override policy.Override
		sender   func(number int) string
		maxWait  limit.Span
		want     float64 // tokens a second of the costly requests
	}{
		"that waits":       {policy.Override{Weight: 1}, oneClient, limit.Minute, 33},
		"that times out":   {policy.Override{Weight: 1}, oneClient, 2 * limit.Second, 33},
		"within a minimum": {policy.Override{Priority: "Low", Minimum: 5}, oneClient, 2 * limit.Second, 33},
		"of visitors":      {policy.Override{Weight: 1}, func(n int) string { return fmt.Sprint("costly", n) }, 2 * limit.Second, 33},
	} {
		t.Run(name, func(t *testing.T) {
			c.override.Key = []string{"costly"}
			pool := waitingCrowd(t, sharedRate(50, 600, c.override))
			pool.costs = map[string]limit.Amount{}
			pool.maxWait = c.maxWait
			pool.modest("modest")
			sent := 0
			pool.Every(pool.Now(), limit.Second, func() bool {
				sent++
				pool.costs[c.sender(sent)] = 400
				pool.send(c.sender(sent), anyNode, ms, nil)
				return true
			})
			rates := pool.tokens(limit.Minute, func(v *visit) string { return v.client[:len("costly")] })
			if rates["costly"] < c.want {
				t.Errorf("the rates are %v", rates)
			}
			for _, v := range pool.ended {
				if v.client == "modest" && (!v.granted || v.took > 250*ms) {
					t.Fatalf("a modest request got %v after %v", v.Answer.Outcome, v.took)
				}
			}
		})
	}
}

// The costly request needs its third of the rate for 4 s. Meanwhile, a node joins and the owner leaves, three times over. The
// nodes learn of each change one by one. The next costly request must not pay for the first one again.
func TestARolloutKeepsWhatACostlyRequestHasSaved(t *testing.T) {
	snapshot := compile(t, sharedRate(30, 60))
	for seed := range uint64(10) {
		c := newCrowd(newSeededPool(t, seed, 3, snapshot))
		c.costs = map[string]limit.Amount{"costly": 40}
		c.loops("greedy", anyNode, 40, ms)
		c.loops("also greedy", anyNode, 40, ms)
		c.Every(c.Now(), 2*ms, func() bool {
			v := c.newVisit("cannot wait", c.Rand().IntN(3), ms, nil)
			v.Request.MaxWait = 0
			v.step()
			return true
		})
		c.Run(limit.Second)
		c.loops("costly", anyNode, 1, ms)
		var leaving []int
		for step := range 6 {
			c.Run(250 * ms)
			if step%2 == 0 {
				c.add(snapshot)
			} else {
				leaving = append(leaving, c.owner())
			}
			for _, node := range c.Rand().Perm(len(c.nodes)) {
				c.announceTo(node, leaving...)
				c.Run(limit.Span(c.Rand().Int64N(int64(120 * ms))))
			}
		}
		c.Run(7 * limit.Second)
		costly := slices.DeleteFunc(c.ended, func(v *visit) bool { return v.client != "costly" })
		if len(costly) < 2 {
			t.Errorf("seed %d: %d costly requests have ended, want 2", seed, len(costly))
		}
		for i, v := range costly {
			if !v.granted || v.took < 3*limit.Second || v.took > 4800*ms { // each new owner lets each client pass once
				t.Errorf("seed %d: request %d got %v after %v, want about 4s", seed, i, v.Answer.Outcome, v.took.Duration())
			}
		}
	}
}

// Eight visitors at a time count as eight clients, so each of the other two has a tenth of the rate.
func TestACrowdTakesNoMoreWhileTheBucketSavesUp(t *testing.T) {
	c := waitingCrowd(t, sharedRate(60, 60))
	c.costs = map[string]limit.Amount{"costly": 30}
	visitors := 0
	var visitAgain func()
	visitAgain = func() {
		visitors++
		c.send(fmt.Sprint("visitor", visitors), anyNode, ms, visitAgain)
	}
	c.loops("plain", anyNode, 2, ms)
	c.Run(limit.Second)
	costly := c.send("costly", anyNode, ms, nil)
	c.Run(700 * ms)
	for range 8 {
		visitAgain()
	}
	c.Run(10 * limit.Second)
	if !costly.granted || costly.took > 3*limit.Second { // half the rate for 0.7 s, and then a tenth for 1.5 s
		t.Errorf("the costly request got %v after %v", costly.Answer.Outcome, costly.took.Duration())
	}
}

// Some tokens are always kept for cheap requests that wait for a slot, so the bucket never has the whole burst to spare.
func TestARequestThatCostsTheBurstGetsWhatOthersLeave(t *testing.T) {
	c := waitingCrowd(t, capacity(2), sharedRate(100, 100))
	c.costs = map[string]limit.Amount{"costly": 100}
	c.loops("cheap", anyNode, 6, 200*ms)
	c.loops("costly", anyNode, 3, 50*ms)
	rates := c.tokens(30*limit.Second, (*visit).name)
	if rates["costly"] < 50 || rates["cheap"] < 5 {
		t.Errorf("the rates are %v", rates)
	}
}

// newReservation returns a request that will reserve an estimate, and settle its cost at once.
func (c *crowd) newReservation(client string, node int, estimate, cost limit.Amount) *visit {
	v := c.newVisit(client, node, ms, nil)
	v.Request.Cost = estimate
	v.Reservation.SlotsOnly = false
	v.Reservation.Timeout = limit.Minute
	v.realCost = cost
	return v
}

// reserveAndSettle makes one such request after another. It returns the sum of their costs so far.
func (c *crowd) reserveAndSettle(client string, node int, estimate, cost limit.Amount) *limit.Amount {
	used := new(limit.Amount)
	var again func()
	again = func() {
		v := c.newReservation(client, node, estimate, cost)
		v.then = func() {
			if v.granted {
				*used += cost
			}
			again()
		}
		v.step()
	}
	again()
	return used
}

func TestALostFrameDoesNotLeaveAClientWithItsEstimate(t *testing.T) {
	c := waitingCrowd(t, sharedRate(20, 200))
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: .03, Min: ms / 5, Max: ms} }
	c.loops("greedy", anyNode, 4, ms)
	for range 3 {
		c.reserveAndSettle("generous", anyNode, 50, 1)
	}
	c.Run(limit.Minute)
	served := map[string]int{}
	for _, v := range c.ended {
		if v.granted && v.began > c.Now().Add(-50*limit.Second) {
			served[v.client]++
		}
	}
	if served["generous"] < served["greedy"]*3/4 {
		t.Errorf("the clients have equal costs, but got %v requests", served)
	}
}

func TestACostAboveItsEstimateIsADebtOfASharedRate(t *testing.T) {
	for node := range 3 {
		c := waitingCrowd(t, sharedRate(100, 100))
		used := c.reserveAndSettle("a", node, 10, 40)
		c.Run(10 * limit.Second)
		if *used < 1000 || *used > 1100+2*40 {
			t.Errorf("node %d: %d tokens were used in 10 s", node, *used)
		}
	}
}

func TestTheDebtOfASharedRateIsRepaidInAMinute(t *testing.T) {
	for node := range 3 {
		c := waitingCrowd(t, sharedRate(100, 100))
		c.newReservation("a", node, 1, 1_000_000).step()
		c.Run(55 * limit.Second)
		next := c.send("b", node, ms, nil)
		c.Run(10 * limit.Second)
		if !next.granted || next.took < 4*limit.Second {
			t.Errorf("node %d: the next request got %v after %v", node, next.Answer.Outcome, next.took)
		}
	}
}

func TestAReservationOfZeroWaitsItsTurn(t *testing.T) {
	for name, l := range map[string]policy.Limit{"shared": sharedRate(10, 5), "Exact": bucket("Exact")} {
		for node := range 3 {
			c := waitingCrowd(t, l)
			c.loops("a", anyNode, 5, ms)
			c.Run(limit.Second)
			used := c.reserveAndSettle("a", node, 0, 1)
			c.Run(10 * limit.Second)
			if denied := len(c.denied("a")); denied > 0 || *used < 10 {
				t.Errorf("%s, node %d: %d reservations of 0 were admitted, and %d requests denied", name, node, *used, denied)
			}
		}
	}
}

// The average falls while requests wait with their earlier estimates. Before the first response, there is no average.
func TestAQueueForAModelKeepsItsRate(t *testing.T) {
	for _, usage := range []int64{100, 2000} {
		g := &group{name: "a", workers: 200, usage: usage, upTo: 60}
		trial{t, 1}.pool(modelRate(1000, 4000)).play(0, 60, g)
		if g.tokens < 900 || g.tokens > 1200 {
			t.Errorf("calls of %d tokens use %.0f a second, want about 1000", usage, g.tokens)
		}
	}
}

func TestLargeCallsDoNotPassAtThePriceOfSmallOnes(t *testing.T) {
	for _, c := range []struct{ burst, expected int64 }{{40_000, 10_000}, {600_000, 10_000}, {40_000, 1000}} {
		small := &group{name: "support", rate: 2, usage: 300, expected: 1000}
		large := &group{name: "batch", rate: .01, batch: 100, begin: 10, length: 10, usage: 10_000, expected: c.expected, upTo: 30}
		late := &group{name: "late", rate: 2, begin: 20, usage: 300, expected: 300}
		trial{t, 1}.pool(modelRate(10_000, c.burst, lowBatch(60_000))).play(10, 40, small, large, late)
		used := 30 * (small.tokens + large.tokens + late.tokens) / float64(c.burst+300_000)
		if used > 1 || used < .8 || small.denials+late.denials > 0 {
			t.Errorf("%+v: the calls use %.2f of the limit: %+v, %+v", c, used, small, late)
		}
	}
}

func TestSmallCallsWithoutAMaximumSoonPassAtOnce(t *testing.T) {
	for _, upTo := range []float64{.5, -1} {
		g := &group{name: "a", rate: .2, batch: 20, length: 2, usage: 300, expected: 200, upTo: upTo}
		trial{t, 1}.pool(modelRate(10_000, 40_000)).play(24, 44, g)
		if g.served() < 1 {
			t.Errorf("upTo %v: only %.2f of the calls are served", upTo, g.served())
		}
	}
}

func TestLargeCallsThatCannotWaitKeepTheRate(t *testing.T) {
	for _, expected := range []int64{10_000, 100} {
		g := &group{name: "a", rate: 20, length: 10, usage: 10_000, expected: expected, upTo: -1}
		trial{t, 1}.pool(modelRate(10_000, 40_000)).play(0, 30, g)
		if used := 30 * g.tokens / 340_000; used > 1 || used < .8 {
			t.Errorf("calls that expect %d tokens use %.2f of the limit", expected, used)
		}
	}
}

func TestRevisedEstimatesKeepTheRateThroughACrash(t *testing.T) {
	for _, ownerCrashes := range []bool{true, false} {
		p := &population{crowd: crowdWhoseLastNodeOwns(t, ownerCrashes, modelRate(10_000, 40_000))}
		p.in(20, func() { p.nodes = p.nodes[:2] })
		p.in(22, func() { p.announce(0) })
		g := &group{name: "a", rate: 20, length: 3, usage: 2000, expected: 4000}
		p.play(0, 60, g)
		if used := 60 * g.tokens / 640_000; used > 1.07 || used < .8 { // a new owner may begin with a full bucket
			t.Errorf("owner crashes: %v: the calls use %.2f of the limit", ownerCrashes, used)
		}
	}
}

func TestAWebSocketFindsASharedRateUsedUp(t *testing.T) {
	for node := range 3 {
		p := trial{t, 1}.pool(modelRate(10, 1000))
		v := p.newVisit("a", node, limit.Minute, nil)
		v.Reservation.AwaitsResponse = true
		v.Reservation.Timeout = responseTimeout
		v.Reservation.Stage = &engine.Stage{Expected: &request.Usage{}}
		v.step()
		p.Run(100 * ms)
		total := 0
		for h := &v.Holds().responses[0]; total < 5000 && !v.Engine.UsedUp(p.Now(), h); total += 100 {
			v.Engine.ChargeResponse(p.Now(), h, nil, used(100))
			p.Run(200 * ms)
		}
		if total < 1000 || total > 1300 {
			t.Errorf("node %d: the socket uses %d tokens, want about 1000", node, total)
		}
	}
}
