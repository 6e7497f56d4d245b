package call

import (
	"fmt"
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// sharedRate returns a limit whose tokens of each second all clients share, with a queue.
func sharedRate(perSecond, burst int64, overrides ...policy.Override) policy.Limit {
	return policy.Limit{
		Algorithm: policy.FairShare, Key: []string{byClient}, Overrides: overrides,
		Rate: policy.Rate{Requests: perSecond, Per: "1s"}, Burst: burst, Wait: &policy.Wait{UpTo: "10s"},
	}
}

// tokens runs the pool, and returns the tokens per second that it has admitted in each group of visits.
func (c *crowd) tokens(d limit.Span, groupOf func(*visit) string) map[string]float64 {
	c.Run(d / 5)
	before := len(c.ended)
	c.Run(d)
	rates := map[string]float64{}
	for _, v := range c.ended[before:] {
		if v.granted {
			rates[groupOf(v)] += float64(v.Request.Cost) / d.Duration().Seconds()
		}
	}
	return rates
}

func (v *visit) name() string { return v.client }

// busiestSecond returns the most tokens that were admitted in any second.
func (c *crowd) busiestSecond() (most limit.Amount) {
	var second []*visit
	sum := limit.Amount(0)
	for _, v := range c.ended {
		if !v.granted {
			continue
		}
		second = append(second, v)
		sum += v.Request.Cost
		for ; v.began.Add(v.took).Sub(second[0].began.Add(second[0].took)) > limit.Second; second = second[1:] {
			sum -= second[0].Request.Cost
		}
		most = max(most, sum)
	}
	return most
}

func TestWorkersAtAllNodesShareASmallBucket(t *testing.T) {
	for _, records := range []bool{false, true} {
		l := bucket("Exact")
		l.Burst = 1
		if records {
			l.Overrides = []policy.Override{{Key: []string{"idle"}, Rate: &policy.Rate{Requests: 1, Per: "1h"}}}
		}
		c := waitingCrowd(t, l)
		for node := range c.nodes {
			c.loops("a", node, 2, ms)
		}
		for node, rate := range c.tokens(30*limit.Second, func(v *visit) string { return fmt.Sprint(v.node) }) {
			if math.Abs(rate-10./3) > .5/3 {
				t.Errorf("records %v: node %s admits %.2f a second, want a third of 10", records, node, rate)
			}
		}
		if most := c.busiestSecond(); most > 11 || len(c.denied("a")) > 0 {
			t.Errorf("records %v: one second has %d requests, and %d are denied", records, most, len(c.denied("a")))
		}
	}
}

func TestTheOrderOfClientsThatWaitForARate(t *testing.T) {
	type client struct {
		name           string
		node, parallel int
		cost           limit.Amount
		want           float64 // of 100 tokens a second
	}
	for name, c := range map[string]struct {
		override policy.Override
		clients  []client
	}{
		"weights":               {policy.Override{Weight: 3}, []client{{"a", anyNode, 20, 1, 75}, {"b", anyNode, 20, 1, 25}}},
		"one request at a time": {policy.Override{Weight: 3}, []client{{"a", anyNode, 1, 5, 75}, {"b", anyNode, 20, 5, 25}}},
		"uneven balancing":      {policy.Override{Weight: 1}, []client{{"a", anyNode, 40, 1, 33}, {"b", 1, 4, 1, 33}, {"c", 2, 40, 1, 33}}},
		"costs":                 {policy.Override{Weight: 1}, []client{{"a", anyNode, 5, 10, 50}, {"b", anyNode, 20, 1, 50}}},
		"a high priority":       {policy.Override{Priority: "High"}, []client{{"a", anyNode, 20, 1, 100}, {"b", anyNode, 20, 1, 0}}},
		"a minimum":             {policy.Override{Priority: "Low", Minimum: 20}, []client{{"a", anyNode, 5, 2, 20}, {"b", anyNode, 20, 10, 80}}},
		"a minimum below share": {policy.Override{Minimum: 20}, []client{{"a", anyNode, 20, 1, 50}, {"b", anyNode, 20, 1, 50}}},
	} {
		t.Run(name, func(t *testing.T) {
			c.override.Key = []string{"a"}
			pool := waitingCrowd(t, sharedRate(100, 10, c.override))
			pool.costs = map[string]limit.Amount{}
			for _, client := range c.clients {
				pool.costs[client.name] = client.cost
				pool.loops(client.name, client.node, client.parallel, ms)
			}
			rates := pool.tokens(15*limit.Second, (*visit).name)
			for _, client := range c.clients {
				if math.Abs(rates[client.name]-client.want) > 2 {
					t.Errorf("client %s gets %.1f a second, want %.0f", client.name, rates[client.name], client.want)
				}
			}
			if most := pool.busiestSecond(); most > 111 {
				t.Errorf("one second has %d tokens", most)
			}
			shares := pool.nodes[pool.owner()].Inspector().Report().Shares
			for _, s := range shares {
				if s.Total != 100 || math.Abs(s.Used-100) > 10 || s.HeldBack == 0 {
					t.Errorf("the status is %+v", s)
				}
			}
		})
	}
}

func TestBatchJobsGetWhatInteractiveCallsLeave(t *testing.T) {
	c := waitingCrowd(t, sharedRate(50, 1, policy.Override{Key: []string{"batch"}, Priority: "Low"}))
	c.loops("batch", anyNode, 30, ms)
	c.modest("interactive")
	rates := c.tokens(10*limit.Second, (*visit).name)
	if rates["interactive"] < 9.8 || rates["batch"] < 39 {
		t.Errorf("the rates are %v, want 10 and 40", rates)
	}
	for _, v := range c.ended {
		if v.client == "interactive" && (!v.granted || v.took > 50*ms) {
			t.Fatalf("an interactive call got %v after %v", v.Answer.Outcome, v.took)
		}
	}
}

func TestACrowdLeavesKnownClientsTheirShares(t *testing.T) {
	gold := policy.Override{Key: []string{"gold"}, Weight: 10}
	for _, l := range []policy.Limit{capacity(8, gold), sharedRate(40, 5, gold)} {
		c := waitingCrowd(t, l)
		visitors := 0
		var visitAgain func()
		visitAgain = func() {
			visitors++
			length := shortWork/2 + limit.Span(c.Rand().Int64N(int64(shortWork)))
			c.send(fmt.Sprint("visitor", visitors), anyNode, length, visitAgain)
		}
		for range 30 {
			visitAgain()
		}
		c.loops("gold", anyNode, 6, shortWork)
		c.loops("plain", anyNode, 2, shortWork)
		rates := c.tokens(40*limit.Second, (*visit).name)
		for client, share := range map[string]float64{"gold": 40 * 10. / 41, "plain": 40 * 1. / 41} {
			if rates[client] < .85*share {
				t.Errorf("slots %v: client %s gets %.2f a second, want %.2f", l.InFlight != nil, client, rates[client], share)
			}
		}
	}
}

// The owner knows when each turn will come, so it refuses at once what would come too late.
func TestTheOwnersLineForTokensHasAnEnd(t *testing.T) {
	c := waitingCrowd(t, bucket("Exact"))
	c.maxWait = 1050 * ms
	for i := range 30 {
		c.send("a", i%3, ms, nil)
	}
	c.Run(2 * limit.Second)
	if admitted := len(c.waits()); admitted != 15 {
		t.Errorf("%d requests are admitted after %v, want 15", admitted, c.waits())
	}
	for _, v := range c.denied("a") {
		if v.took > 20*ms || v.Answer.Unavailable() || v.Answer.Verdict.RetryAfter < 100*ms {
			t.Errorf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
}

func TestACostAboveTheBurstDoesNotWait(t *testing.T) {
	c := waitingCrowd(t, sharedRate(10, 5))
	c.costs = map[string]limit.Amount{"large": 6}
	for _, contended := range []bool{false, true} {
		if contended {
			c.loops("greedy", anyNode, 10, ms)
			c.Run(limit.Second)
		}
		for node := range c.nodes {
			v := c.send("large", node, ms, nil)
			c.Run(20 * ms)
			if !v.over || v.Answer.Verdict.RetryAfter != limit.Forever {
				t.Errorf("node %d: the request is still waiting, or got %+v", node, v.Answer.Verdict)
			}
		}
	}
}

func TestCallersThatCannotWaitDoNotJumpTheLine(t *testing.T) {
	c := waitingCrowd(t, sharedRate(20, 1))
	c.loops("patient", anyNode, 5, ms)
	c.Run(limit.Second)
	c.Every(c.Now(), 2*ms, func() bool {
		c.maxWait = 0
		c.send("hasty", anyNode, ms, nil)
		c.maxWait = limit.Minute
		return true
	})
	if rates := c.tokens(5*limit.Second, (*visit).name); rates["hasty"] > 0 || rates["patient"] < 19.5 {
		t.Errorf("the rates are %v", rates)
	}
}

// All that the queue has claimed must return, or the bucket would deny for ever.
func TestABucketOutlivesItsQueue(t *testing.T) {
	withoutQueue := bucket("Exact")
	withoutQueue.Wait = nil
	for name, end := range map[string]func(*crowd, []*visit){
		"the callers leave": func(_ *crowd, all []*visit) {
			for _, v := range all {
				if !v.over {
					v.leave()
				}
			}
		},
		"the policy changes": func(c *crowd, _ []*visit) { c.setPolicy(withoutQueue) },
	} {
		c := waitingCrowd(t, bucket("Exact"))
		var all []*visit
		for i := range 40 {
			all = append(all, c.send("a", i%3, ms, nil))
		}
		c.Run(250 * ms)
		end(c, all)
		c.Run(1500 * ms)
		c.maxWait = 0
		c.ended = nil
		for range 5 {
			c.send("a", 0, ms, nil)
		}
		c.Run(20 * ms)
		if len(c.waits()) != 5 || c.stats().Waiting != 0 {
			t.Errorf("%s: %d of 5 requests are admitted afterwards, with %+v", name, len(c.waits()), c.stats())
		}
	}
}

func TestARateHoldsWhileFramesAreLost(t *testing.T) {
	c := waitingCrowd(t, sharedRate(50, 5))
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Repeat: .1, Min: ms / 5, Max: 3 * ms} }
	for _, client := range []string{"a", "b"} {
		c.loops(client, anyNode, 10, ms)
	}
	rates := c.tokens(20*limit.Second, (*visit).name)
	if min(rates["a"], rates["b"]) < 24 || rates["a"]+rates["b"] > 50.3 {
		t.Errorf("the rates are %v", rates)
	}
	for _, v := range c.ended {
		if !v.granted && v.Answer.Waited > 0 { // before its wait, it needs an answer as soon as any request with sharing Exact
			t.Errorf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
}

func TestRequestsThatWaitForARateSurviveACrash(t *testing.T) {
	for _, ownerCrashes := range []bool{true, false} {
		c := crowdWhoseLastNodeOwns(t, ownerCrashes, sharedRate(50, 5))
		c.loops("greedy", 0, 30, ms)
		c.loops("doomed", 2, 30, ms)
		c.Run(2 * limit.Second)
		c.nodes = c.nodes[:2]
		c.Run(2 * limit.Second)
		c.announce(0)
		rate := c.tokens(5*limit.Second, (*visit).name)["greedy"]
		if rate < 49 || c.busiestSecond() > 56 || len(c.denied("greedy")) > 0 {
			t.Errorf("owner crashes: %v: %.1f a second afterwards, %d at most, and %d denials", ownerCrashes, rate, c.busiestSecond(), len(c.denied("greedy")))
		}
	}
}
