package call

import (
	"fmt"
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// slotsOfEach returns a limit with slots for each client, and a queue.
func slotsOfEach(slots int64) policy.Limit {
	l := capacity(slots)
	l.Algorithm = policy.TokenBucket
	return l
}

func TestBurstsWaitAtBothLimits(t *testing.T) {
	for _, limits := range [][]policy.Limit{{capacity(8), slotsOfEach(2)}, {slotsOfEach(2), capacity(8)}} {
		c := waitingCrowd(t, limits...)
		for i := range 40 {
			c.send(fmt.Sprint(i/8), anyNode, shortWork, nil)
		}
		c.Run(5 * limit.Second)
		if admitted := len(c.waits()); c.mostInUse > 8 || admitted < 40 {
			t.Errorf("%d of 40 requests are admitted, up to %d at once", admitted, c.mostInUse)
		}
	}
}

func TestALimitForEachClientKeepsSlotsFree(t *testing.T) {
	c := waitingCrowd(t, capacity(8), slotsOfEach(2))
	c.loops("streams", anyNode, 30, 4*limit.Second)
	c.loops("short", anyNode, 30, shortWork)
	c.modest("modest")
	parts := c.measure(20*limit.Second, 8)
	if math.Abs(parts["short"]-.25) > .02 || c.mostInUse > 6 || len(c.denied("modest"))+len(c.denied("short")) > 0 {
		t.Errorf("the parts are %v, with up to %d requests", parts, c.mostInUse)
	}
}

func TestBothWaitsEndAtOneDeadline(t *testing.T) {
	for node := range 3 {
		c := waitingCrowd(t, capacity(1), slotsOfEach(1))
		c.send("a", 0, 3*limit.Second, nil)
		c.Run(10 * ms)
		c.send("b", 0, limit.Minute, nil)
		c.Run(10 * ms)
		v := c.send("a", node, ms, nil) // it waits 3 s for its own slot, and then for the capacity
		c.Run(6 * limit.Second)
		if v.granted || v.Answer.Unavailable() || v.took != 5*limit.Second || c.stats().Waiting != 0 {
			t.Errorf("node %d: %v (%+v) after %v", node, v.Answer.Outcome, v.Answer.Verdict, v.took)
		}
	}
}

// Requests that have got their tokens pile up behind long ones. They must not pass together afterwards.
func TestARateHoldsBehindAStalledService(t *testing.T) {
	slotsOfAll := slotsOfEach(4)
	slotsOfAll.Key = nil
	for name, limits := range map[string][]policy.Limit{
		"Exact, then a capacity":  {bucket("Exact"), capacity(4)},
		"shared, then a capacity": {sharedRate(10, 5), capacity(4)},
		"shared, then all slots":  {sharedRate(10, 5), slotsOfAll},
		"own slots, then shared":  {sharedRate(10, 5), slotsOfEach(4)},
	} {
		c := waitingCrowd(t, limits...)
		for range 4 {
			c.send("a", anyNode, 3*limit.Second, nil)
		}
		c.Run(limit.Second)
		for range 25 {
			c.send("a", anyNode, ms, nil)
		}
		c.Run(6 * limit.Second)
		if most := c.busiestSecond(); most > 15 || len(c.waits()) != 29 {
			t.Errorf("%s: one second has %d requests, and %d of 29 are admitted after %v", name, most, len(c.waits()), c.waits())
		}
	}
}

func TestClientsAtTheirOwnRateLeaveACapacityToOthers(t *testing.T) {
	for _, shared := range []policy.Limit{capacity(8), sharedRate(200, 10)} {
		c := waitingCrowd(t, shared, bucket("Exact"))
		for i := range 12 {
			c.loops(fmt.Sprint(i), anyNode, 10, 20*ms)
		}
		for client, rate := range c.tokens(10*limit.Second, (*visit).name) {
			if math.Abs(rate-10) > .5 {
				t.Errorf("slots %v: client %s gets %.1f a second, want 10", shared.InFlight != nil, client, rate)
			}
		}
	}
}

func TestADenialByAnotherLimitRefundsTheTokens(t *testing.T) {
	rate := sharedRate(1, 1)
	rate.Rate.Per = "4s"
	quota := policy.Limit{Algorithm: policy.FixedWindow, Key: []string{byClient}, Rate: policy.Rate{Requests: 1, Per: "Month"}, Sharing: "Exact"}
	for node := range 3 {
		c := waitingCrowd(t, rate, quota)
		for _, client := range []string{"first", "a", "a", "b"} {
			c.send(client, node, ms, nil)
			c.Run(100 * ms)
		}
		c.Run(13 * limit.Second)
		if waits := c.waits(); len(waits) != 3 || waits[2] > 8500*ms || len(c.denied("a")) != 1 {
			t.Errorf("node %d: requests are admitted after %v, want three within 8 s", node, waits)
		}
	}
}

func TestNothingStaysKeptAfterLostFramesAndCallersThatLeave(t *testing.T) {
	c := waitingCrowd(t, capacity(6), slotsOfEach(2), bucket("Exact"), sharedRate(25, 5))
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Repeat: .1, Min: ms / 5, Max: 3 * ms} }
	c.sendAndSometimesLeave(30, 30*limit.Second)
	for _, v := range c.ended {
		if !v.granted {
			t.Fatalf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
	if most := c.busiestSecond(); most > 32 || len(c.ended) < 600 {
		t.Errorf("%d requests are admitted, and %d in one second", len(c.ended), most)
	}
	for client := range 5 {
		c.ended = nil
		for range 2 {
			c.send(fmt.Sprint(client), anyNode, 500*ms, nil)
		}
		c.Run(400 * ms)
		if len(c.waits()) != 2 {
			t.Errorf("client %d has only %d of its 2 slots in the end", client, len(c.waits()))
		}
	}
}

// A request that has to wait for one bucket stops at the other too. So it need not hear from that one within lease.Patience.
func TestASlowOwnerDoesNotDenyARequestThatHasToWait(t *testing.T) {
	c := waitingCrowd(t, sharedRate(20, 1), bucket("Exact"))
	c.loops("greedy", anyNode, 6, ms)
	c.Run(2 * limit.Second)
	c.Link = func(string, string) sim.Link { return sim.Link{Min: 28 * ms, Max: 29 * ms} }
	var all []*visit
	for i := range 6 {
		all = append(all, c.send(fmt.Sprint("new", i), c.owner(), ms, nil))
	}
	c.Run(60 * ms)
	for _, v := range all {
		if v.over && !v.granted {
			t.Errorf("client %s got %+v after %v", v.client, v.Answer.Verdict, v.took)
		}
	}
}

// The slot returns so late that there may be no time left to ask the owner of the other limit.
func TestATurnAtTheEndOfAWaitIsNotAnOutage(t *testing.T) {
	rate := bucket("Exact")
	rate.Wait = nil
	c := waitingCrowd(t, capacity(1), rate)
	c.maxWait = 2 * limit.Second
	for node := range 3 {
		for early := limit.Span(0); early <= 15*ms; early += ms / 2 {
			first := c.send("other", 0, c.maxWait+100*ms-early, nil)
			c.Run(100 * ms)
			v := c.send("a", node, ms, nil)
			c.Run(3 * limit.Second)
			if !first.granted {
				t.Fatal("the slot has not returned")
			}
			if v.Answer.Unavailable() || (early == 15*ms && !v.granted) {
				t.Errorf("node %d, %v before the end: %+v", node, early.Duration(), v.Answer.Verdict)
			}
		}
	}
}

// Each change of the order makes all waiting requests begin again.
func TestEquallyTightLimitsRarelyMoveALongQueue(t *testing.T) {
	for seed := range suite.Size[uint64](1, 4) {
		limits := []policy.Limit{capacity(16), callRate(78, 1)}
		for _, l := range limits {
			l.Wait.Requests = 10_000
		}
		a := &group{name: "a", length: .2, spread: 1, workers: 500, upTo: 60}
		b := &group{name: "b", length: .2, spread: 1, workers: 1500, upTo: 60}
		p := trial{t, seed}.pool(limits...)
		p.play(0, 90, a, b)
		moves := float64(p.moves) / (90 * (a.calls + b.calls))
		t.Logf("%.1f moves for each grant; %.1f and %.1f calls a second", moves, a.calls, b.calls)
		if moves > 1.5 || min(a.calls, b.calls) < .7*78/2 || a.denials+b.denials > 0 || p.mostInUse > 16 {
			t.Errorf("seed %d: %.1f moves for each grant, and up to %d slots: %+v, %+v", seed, moves, p.mostInUse, a, b)
		}
	}
}
