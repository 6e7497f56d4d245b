package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// bucket returns a limit of 10 requests a second for each client, with a burst of 5 and a queue.
func bucket(sharing string) policy.Limit {
	return policy.Limit{
		Algorithm: policy.TokenBucket, Key: []string{byClient}, Sharing: sharing,
		Rate: policy.Rate{Requests: 10, Per: "1s"}, Burst: 5, Wait: &policy.Wait{UpTo: "5s"},
	}
}

// waits returns how long the admitted requests took, in the order of their answers.
func (c *crowd) waits() (all []limit.Span) {
	for _, v := range c.ended {
		if v.granted {
			all = append(all, v.took)
		}
	}
	return all
}

func TestABurstIsDelayedToTheRate(t *testing.T) {
	long := bucket("Exact") // its hourly override gives it records
	long.Overrides = []policy.Override{{Key: []string{"idle"}, Rate: &policy.Rate{Requests: 1, Per: "1h"}}}
	longGossip := long
	longGossip.Sharing = "Gossip"
	longSmall := long
	longSmall.Sharing = ""
	shadow := policy.Limit{Algorithm: policy.TokenBucket, Mode: "Shadow", Rate: policy.Rate{Requests: 1000, Per: "1s"}}
	for name, c := range map[string]struct {
		limits []policy.Limit
		early  int // requests that may pass before their time
	}{
		"Exact":              {[]policy.Limit{bucket("Exact")}, 0},
		"Gossip":             {[]policy.Limit{bucket("Gossip")}, 10},
		"small":              {[]policy.Limit{bucket("")}, 0},
		"small records":      {[]policy.Limit{longSmall}, 0},
		"small and a queue":  {[]policy.Limit{bucket(""), capacity(20)}, 0},
		"small and a shadow": {[]policy.Limit{bucket(""), shadow}, 0},
		"Exact records":      {[]policy.Limit{long}, 0},
		"Gossip records":     {[]policy.Limit{longGossip}, 10},
		"beside a queue":     {[]policy.Limit{bucket("Exact"), capacity(2)}, 0},
		"beside any slots":   {[]policy.Limit{bucket("Exact"), {Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 50, Timeout: "1m"}}}, 0},
	} {
		pool := waitingCrowd(t, c.limits...)
		for i := range 40 {
			pool.send("a", i%3, 10*ms, nil)
		}
		pool.Run(6 * limit.Second)
		waits := pool.waits()
		if len(waits) != 40 || waits[39] > 4*limit.Second || pool.stats().Waiting != 0 {
			t.Fatalf("%s: %d of 40 requests are admitted, after %v: %+v", name, len(waits), waits, pool.stats())
		}
		for i, took := range waits {
			if took < limit.Span(i-4-c.early)*100*ms {
				t.Errorf("%s: request %d is admitted after %v", name, i+1, took)
			}
		}
		pool.loops("audit", anyNode, 2, limit.Minute)
		if len(c.limits) > 1 {
			pool.Run(limit.Second)
			if pool.inUse != 2 {
				t.Errorf("%s: %d of 2 slots are free afterwards", name, pool.inUse)
			}
		}
	}
}

// As in nginx, requests pass in their order, and those beyond the delay are denied at once.
func TestALineForTokensHasAnOrderAndAnEnd(t *testing.T) {
	c := waitingCrowd(t, bucket("Local"))
	c.maxWait = 1050 * ms
	var sent []*visit
	for range 20 {
		sent = append(sent, c.send("a", 0, ms, nil))
	}
	other := c.send("b", 0, ms, nil)
	sent[5].leave()
	c.Run(2 * limit.Second)
	admitted := slices.DeleteFunc(slices.Clone(c.ended), func(v *visit) bool { return !v.granted || v == other })
	if want := slices.Concat(sent[:5], sent[6:15]); !slices.Equal(admitted, want) || other.took != 0 {
		t.Errorf("%d requests are admitted after %v, want 14 in their order", len(admitted), c.waits())
	}
	for _, v := range c.denied("a") {
		if v.took != 0 || v.Answer.Unavailable() || v.Answer.Verdict.RetryAfter <= 0 {
			t.Errorf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
	if want := [queueing.Ends]uint64{queueing.Served: 9, queueing.Full: 5, queueing.Left: 1}; c.stats().Ended != want {
		t.Errorf("the waits ended as %v, want %v", c.stats().Ended, want)
	}
}

func TestAFloodLeavesRoomInTheLinesForTokens(t *testing.T) {
	l := bucket("Local")
	l.Wait.Requests = 10
	c := waitingCrowd(t, l)
	for range 30 {
		c.send("flood", 0, ms, nil)
	}
	for range 8 {
		c.send("modest", 0, ms, nil)
	}
	c.Run(2 * limit.Second)
	if len(c.denied("modest")) > 0 || len(c.denied("flood")) != 18 {
		t.Errorf("%d modest requests are denied, and %d of the flood, want 0 and 18", len(c.denied("modest")), len(c.denied("flood")))
	}
}

// A request is decided once, however often it looks at its bucket.
func TestWaitingChargesOtherLimitsOnce(t *testing.T) {
	for _, sharing := range []string{"Local", "Exact"} {
		shadow := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 100, Per: "1m"}, Mode: policy.Shadow}
		quota := policy.Limit{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 20, Per: "Month"}, Sharing: "Exact"}
		c := waitingCrowd(t, bucket(sharing), shadow, quota)
		for range 20 {
			c.send("a", 0, ms, nil)
		}
		c.Run(3 * limit.Second)
		for id, usage := range c.nodes[0].Inspector().Report().Usage {
			if got := fmt.Sprint(usage.Admitted, usage.Limited); got != "20 0" || len(c.waits()) != 20 {
				t.Errorf("%s: limit %x has admitted and denied %s tokens of %d requests", sharing, id, got, len(c.waits()))
			}
		}
	}
}

// While an edit of sharing spreads, some enforcers have the limit with Gossip, so they neither ask nor approve.
func TestASmallBurstIsNoLargerBesideNodesThatDoNotAsk(t *testing.T) {
	for earlier := range 1 << 3 { // one bit for each node
		c := waitingCrowd(t, bucket(""))
		for i, e := range c.nodes {
			if earlier>>i&1 == 1 {
				e.Driver().SetPolicy(c.Now(), compile(t, bucket("Gossip")))
			}
		}
		for i := range 40 {
			c.send("a", i%3, ms, nil)
		}
		c.Run(50 * ms)
		atOnce := len(c.waits())
		c.Run(4 * limit.Second)
		if all := len(c.waits()); atOnce < 5 || atOnce > 3*5 || all != 40 {
			t.Errorf("earlier nodes %03b: %d requests pass at once, and %d of 40 in the end", earlier, atOnce, all)
		}
	}
}

// The lines of all nodes compete for each token of a small bucket, and one node is always a little faster.
func TestNoLineStarvesAtASmallBucket(t *testing.T) {
	const length = 30 * limit.Second
	for name, c := range map[string]struct {
		rate, burst int64
		workers     []int // at each node
	}{
		"three workers at each node": {10, 10, []int{3, 3, 3}},
		"one worker at each node":    {10, 10, []int{1, 1, 1}},
		"a slow rate":                {2, 2, []int{1, 1, 1}},
		"uneven balancing":           {20, 20, []int{30, 1, 1}},
		"no competitor":              {10, 2, []int{3, 0, 0}},

		"one token, one a second":     {1, 1, []int{1, 1, 1}},
		"one token, no turn to spare": {1, 1, []int{2, 1, 1}},
		"one token, a fast rate":      {20, 1, []int{3, 3, 3}},
		"one token, uneven balancing": {10, 1, []int{15, 1, 1}},
		"one token, no competitor":    {10, 1, []int{3, 0, 0}},
		"one token, one worker":       {1, 1, []int{1, 0, 0}},
	} {
		l := bucket("")
		l.Rate.Requests = c.rate
		l.Burst = c.burst
		pool := waitingCrowd(t, l)
		pool.tickEvery(ms / 2)
		clients := []string{"a", "b", "c", "d"} // they have different owners
		for _, client := range clients {
			for node, workers := range c.workers {
				pool.loops(client, node, workers, 10*ms)
			}
		}
		pool.Run(length)
		admitted := len(pool.waits())
		refill := len(clients) * int(c.rate) * int(length/limit.Second)
		least := refill
		most := refill + len(clients)*int(c.burst)
		if c.burst == 1 {
			least = refill * 93 / 100 // the bucket is full during each yield, and each question
		}
		if denied := len(pool.ended) - admitted; denied > 0 || admitted < least || admitted > most {
			t.Errorf("%s: %d requests are denied, and %d admitted, want %d to %d", name, denied, admitted, least, most)
		}
	}
}

// A request asks the owner a little before its own node has the token. Without an answer, it must go on waiting. A shadow
// limit charges denied requests too, so it allows no second attempt.
func TestAWaitAtASmallBucketOutlastsASilentOwner(t *testing.T) {
	shadow := policy.Limit{Algorithm: policy.TokenBucket, Mode: policy.Shadow, Rate: policy.Rate{Requests: 1000, Per: "1s"}}
	run := func(sharing string, node int) (admitted, denied int) {
		l := bucket(sharing)
		l.Burst = 1
		c := waitingCrowd(t, l, shadow)
		c.Link = func(string, string) sim.Link { return sim.Link{Min: 20 * ms, Max: 20 * ms} }
		c.loops("a", node, 1, 80*ms)
		c.Run(10 * limit.Second)
		return len(c.waits()), len(c.denied("a"))
	}
	for node := range 3 {
		admitted, denied := run("", node)
		byGossip, _ := run("Gossip", node)
		if denied > 0 || admitted < byGossip*8/10 {
			t.Errorf("node %d: %d requests are denied, and %d admitted; Gossip admits %d", node, denied, admitted, byGossip)
		}
	}
}

// While a request yields, a caller that cannot wait may take its token.
func TestAWaitingRequestRarelyLosesItsTokenToOneThatCannotWait(t *testing.T) {
	const length = 30 * limit.Second
	for _, rate := range []int64{1, 5} {
		for node := range 3 {
			l := bucket("")
			l.Rate.Requests = rate
			c := waitingCrowd(t, l)
			c.tickEvery(ms / 2)
			c.loops("a", node, 1, ms)
			c.Every(c.Now().Add(limit.Second), 103*ms, func() bool {
				v := c.newVisit("a", 0, ms, nil)
				v.Request.MaxWait = 0
				v.step()
				return true
			})
			c.Run(length)
			overtakes := 0
			for _, v := range c.ended {
				if v.granted && v.Request.MaxWait == 0 {
					overtakes++
				}
			}
			if all := len(c.waits()); overtakes > all/4 {
				t.Errorf("%d a second, waiting at node %d: %d of %d tokens went to the other caller", rate, node, overtakes, all)
			}
		}
	}
}
