package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// modest sends a request of a client every 100 ms.
func (c *crowd) modest(client string) {
	c.Every(c.Now(), 100*ms, func() bool {
		c.send(client, anyNode, shortWork, nil)
		return true
	})
}

// crowdWhoseLastNodeOwns returns a pool with a capacity that its last node owns, or with false another one.
func crowdWhoseLastNodeOwns(t *testing.T, owns bool, l policy.Limit) *crowd {
	unused := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, When: []string{"false"}}
	for i := 0; ; i++ { // the position of a limit changes its owner
		c := waitingCrowd(t, append(slices.Repeat([]policy.Limit{unused}, i), l)...)
		if (c.owner() == 2) == owns {
			return c
		}
	}
}

func TestWaitingRequestsSurviveACrash(t *testing.T) {
	for _, ownerCrashes := range []bool{true, false} {
		c := crowdWhoseLastNodeOwns(t, ownerCrashes, capacity(20))
		c.loops("greedy", 0, 30, shortWork)
		c.loops("doomed", 2, 30, shortWork)
		c.modest("modest")
		c.Run(2 * limit.Second)
		lost := 0
		for _, v := range c.ended {
			if v.node == 2 && v.granted && v.began.Add(v.took+v.length) > c.Now() {
				lost++
			}
		}
		c.nodes = c.nodes[:2]
		c.Run(2 * limit.Second)
		c.announce(0)
		parts := c.measure(10*limit.Second, 20)
		if busy := 20 * (parts["greedy"] + parts["modest"]); busy < float64(20-lost)-1.5 || c.mostInUse > 20 || len(c.denied("modest")) > 0 {
			t.Errorf("owner crashes: %v: %.1f slots are busy after %d were lost, %d at most, and %d modest requests failed",
				ownerCrashes, busy, lost, c.mostInUse, len(c.denied("modest")))
		}
	}
}

// sendAndSometimesLeave keeps some requests of five clients going for a while, and lets the last ones end. A quarter of the
// callers leave early.
func (c *crowd) sendAndSometimesLeave(parallel int, d limit.Span) {
	running := true
	var again func()
	again = func() {
		if !running {
			return
		}
		v := c.send(fmt.Sprint(c.Rand().IntN(5)), anyNode, shortWork, again)
		if c.Rand().IntN(4) == 0 {
			c.At(c.Now().Add(limit.Span(c.Rand().Int64N(int64(shortWork)))), func() {
				if !v.over {
					v.leave()
					again()
				}
			})
		}
	}
	for range parallel {
		again()
	}
	c.Run(d)
	running = false
	c.Run(10 * limit.Second)
}

func TestLostFramesLeakNoSlotAndStrandNoRequest(t *testing.T) {
	c := waitingCrowd(t, capacity(20))
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Repeat: .1, Min: ms / 5, Max: 3 * ms} }
	c.sendAndSometimesLeave(40, limit.Minute)
	for _, v := range c.ended {
		if !v.granted {
			t.Fatalf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
	c.loops("audit", anyNode, 20, limit.Minute)
	c.Run(limit.Second)
	if c.inUse != 20 || c.mostInUse != 20 {
		t.Errorf("%d slots are free in the end, and up to %d were in use", c.inUse, c.mostInUse)
	}
}

func TestWaitingRequestsCostOneMessageForEachNode(t *testing.T) {
	frames := func(requests int) int {
		c := waitingCrowd(t, capacity(1))
		c.loops("a", anyNode, requests, limit.Minute)
		c.Run(limit.Second)
		before := c.frames
		c.Run(3 * limit.Second)
		return c.frames - before
	}
	if few, many := frames(10), frames(900); many > few+few/10 {
		t.Errorf("%d frames for 10 waiting requests, and %d for 900", few, many)
	}
}

func TestAWaitWithoutTheOwner(t *testing.T) {
	for mode, admits := range map[string]bool{"Deny": false, "Admit": true, "LocalShare": true} {
		l := capacity(3)
		l.OnUnreachable = mode
		c := waitingCrowd(t, l)
		asker := (c.owner() + 1) % 3
		c.Link = func(string, string) sim.Link { return sim.Link{Loss: 1} }
		v := c.send("b", asker, ms, nil)
		c.Run(6 * limit.Second)
		if admits && (!v.granted || v.took > 600*ms) || !admits && (!v.Answer.Unavailable() || v.took != 5*limit.Second) {
			t.Errorf("%s: %v (%+v) after %v", mode, v.Answer.Outcome, v.Answer.Verdict, v.took)
		}
	}
}

// An Envoy with the module gets a new policy up to a second after the enforcers.
func TestRemovingALimitDeniesNobodyAtANodeThatLagsBehind(t *testing.T) {
	withoutQueue := bucket("Exact")
	withoutQueue.Wait = nil
	withoutQueue.Rate.Requests = 100
	withoutQueue.Burst = 50
	other := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, When: []string{"false"}}
	for name, l := range map[string]policy.Limit{"Exact": withoutQueue, "shared": sharedRate(100, 50), "slots": capacity(20)} {
		for lagging := range 3 {
			c := waitingCrowd(t, other, l)
			c.Every(c.Now(), 100*ms, func() bool {
				c.send("a", lagging, ms, nil)
				return true
			})
			c.Run(limit.Second)
			for node, e := range c.nodes {
				if node != lagging {
					e.Driver().SetPolicy(c.Now(), compile(t, other))
				}
			}
			c.Run(limit.Second)
			if denied := c.denied("a"); len(denied) > 0 {
				t.Errorf("%s: node %d denies %d requests: %+v", name, lagging, len(denied), denied[0].Answer.Verdict)
			}
		}
	}
}

func TestASlotThatACrashHasTakenIsNotItsClientsShare(t *testing.T) {
	for _, ownerCrashes := range []bool{true, false} {
		c := crowdWhoseLastNodeOwns(t, ownerCrashes, capacity(4, policy.Override{Key: []string{"gold"}, Weight: 3}))
		c.send("plain", 2, limit.Minute, nil)
		c.Run(100 * ms)
		c.loops("gold", 0, 5, shortWork)
		c.loops("plain", 0, 5, shortWork)
		c.Run(limit.Second)
		c.nodes = c.nodes[:2]
		c.Run(2 * limit.Second)
		c.announce(0)
		if parts := c.measure(5*limit.Second, 3); parts["plain"] < .2 || parts["gold"] < .6 {
			t.Errorf("owner crashes: %v: the parts of the other slots are %v", ownerCrashes, parts)
		}
	}
}

// A request that may not wait gets up to a second during a hand-over. A short wait must not leave it less.
func TestAShortWaitOutlastsAHandOver(t *testing.T) {
	c := crowdWhoseLastNodeOwns(t, true, capacity(1))
	c.maxWait = 100 * ms
	claims := c.Withhold(t, func(_, _ string, frame []byte) bool { return frame[0] == hold.Version })
	c.nodes = c.nodes[:2]
	c.announce(10 * ms)
	first := c.send("a", 0, limit.Minute, nil)
	c.Run(200 * ms)
	claims.Stop()
	c.Run(300 * ms)
	if !first.granted {
		t.Errorf("the request is refused after %v: %+v", first.took.Duration(), first.Answer.Verdict)
	}

	queued := c.send("a", 0, ms, nil)
	c.Run(limit.Second)
	if queued.took != c.maxWait {
		t.Errorf("a request with a place in the queue waits %v, want %v", queued.took.Duration(), c.maxWait.Duration())
	}
}

// An owner may be the first to see that a missing enforcer is back, and hand its keys over before this node knows of any change.
func TestARequestWaitsLongerWhileAnEnforcerIsMissing(t *testing.T) {
	for expected, want := range map[int]limit.Span{2: lease.Patience, 3: busyTimeout} {
		c := newCrowd(newSimulatedPool(t, 2, compile(t, capacity(1))))
		c.maxWait = 0
		peer := gossip.Member{Name: "1", Address: "1", State: gossip.Alive}
		c.nodes[0].Driver().SetView(c.Now(), gossip.View{Expected: expected, Members: []gossip.Member{peer}})
		c.Run(5 * limit.Second)
		c.Withhold(t, func(_, _ string, frame []byte) bool { return frame[0] == hold.Version })
		v := c.send("a", 0, ms, nil)
		c.Run(limit.Second)
		if v.took != want {
			t.Errorf("with 2 of %d enforcers, the request waits %v, want %v", expected, v.took.Duration(), want.Duration())
		}
	}
}

// With several limits, a request also needs owners outside of a line, for example to collect a slot that was kept for it.
func TestACrashEndsNoWaitEarly(t *testing.T) {
	denying := callRate(40, 1)
	denying.OnUnreachable = "Deny"
	for name, limits := range map[string][]policy.Limit{
		"two slots":        {capacity(12), slotsOfEach(8)},
		"a rate and slots": {capacity(12), callRate(40, 1)},
		"a denying rate":   {capacity(12), denying},
	} {
		for seed := range 12 {
			unused := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, When: []string{"false"}}
			c := waitingCrowd(t, append(slices.Repeat([]policy.Limit{unused}, seed), limits...)...) // which changes the owners
			for i := range 80 {
				c.send(fmt.Sprint(i%5), i%2, 200*ms, nil)
			}
			c.Run(300 * ms)
			c.nodes = c.nodes[:2]
			c.Run(1500 * ms)
			c.announce(6 * limit.Second)
			early := slices.DeleteFunc(c.ended, func(v *visit) bool { return v.granted || v.took >= 5*limit.Second })
			if len(early) > 0 {
				t.Errorf("%s, seed %d: %d waits end early, the first after %v: %+v", name, seed, len(early), early[0].took.Duration(), early[0].Answer.Verdict)
			}
		}
	}
}

func TestLocalShareInAMinorityDeniesWithoutWaiting(t *testing.T) {
	l := capacity(3)
	l.OnUnreachable = "LocalShare"
	c := waitingCrowd(t, l)
	asker := (c.owner() + 1) % 3
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: 1} }
	c.send("a", asker, limit.Minute, nil)
	c.send("a", asker, limit.Minute, nil)
	c.Run(100 * ms)
	c.nodes[asker].Driver().SetView(c.Now(), gossip.View{Expected: 3})
	c.Run(100 * ms)
	c.send("a", asker, limit.Minute, nil)
	c.Run(6 * limit.Second)

	for _, v := range c.ended {
		if v.took > 120*ms || !v.granted && !v.Answer.Unavailable() {
			t.Errorf("a request gets %+v after %v", v.Answer.Verdict, v.took.Duration())
		}
	}
	if denied := len(c.denied("a")); c.inUse != 1 || denied != 2 {
		t.Errorf("%d requests are admitted and %d denied, want 1 and 2", c.inUse, denied)
	}
}

// A request may wait longer than it has declared while an owner is slow to give it a place. That uses up its time for owners.
func TestALateTurnDoesNotRenewTheTimeForOwners(t *testing.T) {
	longest := limit.Span(0)
	for node := range 3 { // one of them owns neither limit
		c := waitingCrowd(t, capacity(12), slotsOfEach(8))
		c.maxWait = 100 * ms
		c.nodes[node].NoteSlowAnswer(c.Now())
		var v *visit
		c.Withhold(t, func(string, string, []byte) bool { return c.Now().Sub(v.began) < 200*ms || v.turn.Waited > 0 })
		v = c.newVisit("a", node, ms, nil)
		v.step()
		c.Run(2 * limit.Second)
		longest = max(longest, v.took)
	}
	if want := 100*ms + busyTimeout; longest != want {
		t.Errorf("the slowest answer takes %v, want %v", longest.Duration(), want.Duration())
	}
}

func TestATurnCountsWhileTheOwnerOfAnotherLimitIsSlow(t *testing.T) {
	withoutQueue := bucket("Exact")
	withoutQueue.Wait = nil
	for node := range 3 { // two of them have to ask the owner of the bucket
		c := waitingCrowd(t, capacity(1), withoutQueue)
		c.maxWait = 3 * limit.Second
		c.nodes[node].NoteSlowAnswer(c.Now())
		c.send("a", node, c.maxWait-30*ms, nil)
		c.Run(10 * ms)
		v := c.send("b", node, ms, nil)
		c.Run(c.maxWait - 100*ms)
		leases := c.Withhold(t, func(_, _ string, frame []byte) bool { return frame[0] == lease.Version })
		c.Run(150 * ms)
		leases.Stop()
		c.Run(limit.Second)
		if !v.granted {
			t.Errorf("node %d: the request is refused after %v: %+v", node, v.took.Duration(), v.Answer.Verdict)
		}
	}
}
