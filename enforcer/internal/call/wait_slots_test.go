package call

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/sim"
	"github.com/sluice-dev/sluice/enforcer/internal/waiting"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

const (
	ms        = limit.Millisecond
	anyNode   = -1
	byClient  = "request.headers['client']"
	shortWork = 200 * ms
)

// capacity returns a limit whose slots all clients share, with a queue.
func capacity(slots int64, overrides ...policy.Override) policy.Limit {
	return policy.Limit{
		Algorithm: policy.FairShare, Key: []string{byClient}, Overrides: overrides,
		InFlight: &policy.InFlight{Requests: slots, Timeout: "10m"}, Wait: &policy.Wait{UpTo: "5s"},
	}
}

func waitingCrowd(t *testing.T, limits ...policy.Limit) *crowd {
	return newCrowd(newSimulatedPool(t, 3, compile(t, limits...)))
}

// stats adds up the queues of all nodes and limits.
func (c *crowd) stats() (sum waiting.Stats) {
	for _, e := range c.nodes {
		for _, s := range e.Report().Queues {
			sum.Waiting, sum.CouldNotWait = sum.Waiting+s.Waiting, sum.CouldNotWait+s.CouldNotWait
			for end, n := range s.Ended {
				sum.Ended[end] += n
			}
		}
	}
	return sum
}

// owner returns the node that owns the capacity.
func (c *crowd) owner() int {
	for i, e := range c.nodes {
		if len(e.Report().Shares) > 0 {
			return i
		}
	}
	c.t.Fatal("the capacity has no owner")
	return 0
}

func TestTheOrderOfWaitingClients(t *testing.T) {
	type client struct {
		name           string
		node, parallel int
		length         limit.Span
		want           float64 // part of the slots' time
	}
	for name, c := range map[string]struct {
		override policy.Override
		clients  []client
	}{
		"weights":           {policy.Override{Weight: 3}, []client{{"a", anyNode, 40, shortWork, .75}, {"b", anyNode, 40, shortWork, .25}}},
		"uneven balancing":  {policy.Override{Weight: 1}, []client{{"a", anyNode, 40, shortWork, .33}, {"b", 1, 40, shortWork, .33}, {"c", 1, 40, shortWork, .33}}},
		"long requests":     {policy.Override{Weight: 1}, []client{{"a", anyNode, 30, shortWork, .5}, {"b", anyNode, 30, 10 * shortWork, .5}}},
		"what others leave": {policy.Override{Priority: "Low"}, []client{{"a", anyNode, 30, shortWork, .25}, {"b", anyNode, 15, shortWork, .73}}},
		"a high priority":   {policy.Override{Priority: "High"}, []client{{"a", anyNode, 30, shortWork, .99}, {"b", anyNode, 30, shortWork, 0}}},
		"a minimum":         {policy.Override{Priority: "Low", Minimum: 2}, []client{{"a", anyNode, 10, shortWork, .1}, {"b", anyNode, 40, shortWork, .89}}},
	} {
		t.Run(name, func(t *testing.T) {
			c.override.Key = []string{"a"}
			pool := waitingCrowd(t, capacity(20, c.override))
			for _, client := range c.clients {
				pool.loops(client.name, client.node, client.parallel, client.length)
			}
			parts, busy := pool.measure(40*limit.Second, 20), 0.0
			for _, client := range c.clients {
				if busy += parts[client.name]; math.Abs(parts[client.name]-client.want) > .03 {
					t.Errorf("client %s has %.3f of the time, want %.2f", client.name, parts[client.name], client.want)
				}
			}
			if busy < .97 || pool.mostInUse != 20 {
				t.Errorf("the service is %.3f busy, with up to %d requests", busy, pool.mostInUse)
			}
		})
	}
}

// With more clients than slots, each has at most one. Only the slot time tells them apart then.
func TestLongRequestsPayForTheirLength(t *testing.T) {
	l := capacity(20)
	l.Wait.UpTo = "60s"
	c := waitingCrowd(t, l)
	for i := range 30 {
		c.loops(fmt.Sprint("short", i), anyNode, 1+i%2, shortWork)
		c.loops(fmt.Sprint("long", i), anyNode, 1+i%2, 10*shortWork)
	}
	long := 0.0
	for client, part := range c.measure(60*limit.Second, 20) {
		if client[0] == 'l' {
			long += part
		}
	}
	if math.Abs(long-.5) > .04 {
		t.Errorf("long requests have %.3f of the time, want half", long)
	}
}

// A client that has used idle slots for a long time owes nothing for them.
func TestBorrowedSlotsLeaveNoDebt(t *testing.T) {
	c := waitingCrowd(t, capacity(4))
	c.loops("early", anyNode, 8, shortWork)
	c.Run(limit.Minute)
	for i := range 7 {
		c.loops(fmt.Sprint("late", i), anyNode, 2, shortWork)
	}
	if got := c.measure(20*limit.Second, 4)["early"]; math.Abs(got-1./8) > .02 {
		t.Errorf("the early client has %.3f of the time, want an eighth", got)
	}
}

func TestAWaitEndsAtItsBound(t *testing.T) {
	plain := capacity(1)
	plain.Algorithm = policy.TokenBucket
	for _, l := range []policy.Limit{capacity(1), plain} {
		c := waitingCrowd(t, l)
		c.send("a", 0, limit.Minute, nil)
		c.Run(10 * ms)
		for node := range c.nodes {
			for declared, want := range map[limit.Span]limit.Span{0: 0, 300 * ms: 300 * ms, limit.Minute: 5 * limit.Second} {
				c.maxWait = declared
				v := c.send("a", node, ms, nil)
				c.Run(6 * limit.Second)
				if v.Answer.Outcome != request.Denied || v.Answer.Unavailable() || v.took < want || v.took > want+5*ms || v.Answer.Waited != want {
					t.Errorf("%s, node %d, declared %v: %v (%+v) after %v", l.Algorithm, node, declared, v.Answer.Outcome, v.Answer.Verdict, v.took)
				}
			}
		}
		if s := c.stats(); s.Waiting != 0 || s.CouldNotWait != 3 || s.Ended[waiting.TimedOut] != 6 {
			t.Errorf("%s: %+v", l.Algorithm, s)
		}
	}
}

func TestEachClientOfAPlainLimitHasItsOwnLine(t *testing.T) {
	l := capacity(2, policy.Override{Key: []string{"big"}, InFlight: &policy.InFlightOverride{Requests: 6}})
	l.Algorithm = policy.TokenBucket
	c := waitingCrowd(t, l)
	for _, client := range []string{"a", "b", "big"} {
		c.loops(client, anyNode, 10, shortWork)
	}
	parts := c.measure(20*limit.Second, 10)
	if parts["a"] < .19 || parts["b"] < .19 || parts["big"] < .57 || c.mostInUse != 10 || len(c.denied("a")) > 0 {
		t.Errorf("the parts are %v, with up to %d requests", parts, c.mostInUse)
	}
}

func TestAFloodPushesOutOnlyItsOwnRequests(t *testing.T) {
	l := capacity(1, policy.Override{Key: []string{"flood"}, Priority: "High"})
	l.Wait.Requests = 20
	c := waitingCrowd(t, l)
	c.send("first", 0, limit.Second, nil)
	for i := range 10 {
		c.Run(5 * ms)
		c.send(fmt.Sprint("modest", i%5), anyNode, 10*ms, nil)
	}
	for range 500 {
		c.Run(ms)
		c.send("flood", anyNode, 10*ms, nil)
	}
	c.Run(100 * ms)
	if s := c.stats(); s.Waiting != 20 || s.Ended[waiting.Full] != 490 {
		t.Errorf("%+v, want 20 waiting and 490 pushed out", s)
	}
	c.Run(2 * limit.Second)
	for _, v := range c.ended {
		if !v.granted && (v.client != "flood" || v.Answer.Unavailable()) {
			t.Errorf("a request of %s got %+v", v.client, v.Answer.Verdict)
		}
	}
}

// Callers leave after 2 s, and send twice what the service can do. In their order, all answers would come too late.
func TestAnOverloadedClientIsServedInTime(t *testing.T) {
	c := waitingCrowd(t, capacity(20))
	c.maxWait = 2 * limit.Second
	c.Every(c.Now(), 5*ms, func() bool {
		c.send("a", anyNode, shortWork, nil)
		return true
	})
	c.Run(30 * limit.Second)
	inTime := slices.DeleteFunc(slices.Clone(c.ended), func(v *visit) bool { return !v.granted || v.took+v.length > c.maxWait })
	if got := float64(len(inTime)) / float64(len(c.ended)); got < .45 {
		t.Errorf("%.2f of the requests end in time, want almost half", got)
	}
}

func TestARequestThatLeavesFreesItsPlace(t *testing.T) {
	l := capacity(1)
	l.Wait.Requests = 1
	for node := range 3 {
		c := waitingCrowd(t, l)
		c.send("a", 0, limit.Second, nil)
		c.Run(10 * ms)
		left := c.send("b", node, ms, nil)
		c.Run(10 * ms)
		left.leave()
		c.Run(5 * ms)
		next := c.send("c", 0, ms, nil)
		if c.Run(limit.Second); !next.granted || c.stats().Ended[waiting.Left] != 1 {
			t.Errorf("node %d: the next request got %v, and the queue has %+v", node, next.Answer.Outcome, c.stats())
		}
	}
}

func TestAClientOverAnotherQuotaDoesNotWait(t *testing.T) {
	rate := policy.Rate{Requests: 1, Per: "1m"}
	for _, other := range []policy.Limit{
		{Algorithm: policy.TokenBucket, Rate: rate},
		{Algorithm: policy.TokenBucket, Rate: rate, Sharing: "Exact"},
		{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Month"}},
		{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Month"}, Sharing: "Exact"},
		{Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 1, Timeout: "10m"}},
	} {
		other.Key = []string{byClient}
		c := waitingCrowd(t, capacity(1), other)
		c.send("a", 0, 4*limit.Second, nil)
		c.Run(limit.Second)
		within := c.send("b", 1, ms, nil)
		for node := range c.nodes {
			if other.Sharing == "" && other.InFlight == nil && node > 0 {
				break // with Gossip, only a node that has seen the client is sure to know its count
			}
			over := c.send("a", node, ms, nil)
			if c.Run(20 * ms); over.Answer.Outcome != request.Denied || !over.over || over.Answer.Unavailable() {
				t.Errorf("%+v, node %d: the request is still waiting, or got %+v", other, node, over.Answer.Verdict)
			}
		}
		if c.Run(4 * limit.Second); !within.granted {
			t.Errorf("%+v: a client within its quota got %+v", other, within.Answer.Verdict)
		}
	}
}

func TestNewSlotsGoToWaitingRequests(t *testing.T) {
	c := waitingCrowd(t, capacity(1))
	c.loops("a", anyNode, 9, limit.Minute)
	c.Run(limit.Second)
	c.setPolicy(capacity(7))
	if c.Run(20 * ms); c.inUse != 7 {
		t.Errorf("%d requests run, want 7", c.inUse)
	}
	withoutQueue := capacity(7)
	withoutQueue.Wait = nil
	c.setPolicy(withoutQueue)
	if c.Run(20 * ms); len(c.denied("a")) != 2 {
		t.Errorf("%d requests are denied after the queue has gone, want 2", len(c.denied("a")))
	}
}

// modest sends a request of a client every 100 ms.
func (c *crowd) modest(client string) {
	c.Every(c.Now(), 100*ms, func() bool {
		c.send(client, anyNode, shortWork, nil)
		return true
	})
}

func TestWaitingRequestsSurviveACrash(t *testing.T) {
	for _, ownerCrashes := range []bool{true, false} {
		var c *crowd
		unused := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, When: []string{"false"}}
		for i := 0; c == nil || (c.owner() == 2) != ownerCrashes; i++ { // the position of a limit changes its owner
			c = waitingCrowd(t, append(slices.Repeat([]policy.Limit{unused}, i), capacity(20))...)
		}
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
		c.announce(gossip.MaxRevision, 0)
		parts := c.measure(10*limit.Second, 20)
		if busy := 20 * (parts["greedy"] + parts["modest"]); busy < float64(20-lost)-1.5 || c.mostInUse > 20 || len(c.denied("modest")) > 0 {
			t.Errorf("owner crashes: %v: %.1f slots are busy after %d were lost, %d at most, and %d modest requests failed",
				ownerCrashes, busy, lost, c.mostInUse, len(c.denied("modest")))
		}
	}
}

func TestLostFramesLeakNoSlotAndStrandNoRequest(t *testing.T) {
	c := waitingCrowd(t, capacity(20))
	c.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Repeat: .1, Min: ms / 5, Max: 3 * ms} }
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
	for range 40 {
		again()
	}
	c.Run(limit.Minute)
	running = false
	c.Run(10 * limit.Second)
	for _, v := range c.ended {
		if !v.granted {
			t.Fatalf("a request got %+v after %v", v.Answer.Verdict, v.took)
		}
	}
	c.loops("audit", anyNode, 20, limit.Minute)
	if c.Run(limit.Second); c.inUse != 20 || c.mostInUse != 20 {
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

// Nodes of an earlier release drop a whole frame with an entry that they don't know.
func TestAnOlderOwnerDeniesAtOnce(t *testing.T) {
	c := waitingCrowd(t, capacity(1))
	c.announce(gossip.Revision, 4*limit.Second)
	c.send("a", 0, limit.Minute, nil)
	c.Run(10 * ms)
	v := c.send("b", (c.owner()+1)%3, ms, nil)
	if c.Run(10 * ms); !v.over || v.Answer.Outcome != request.Denied || v.Answer.Unavailable() {
		t.Errorf("the request is still waiting, or got %+v", v.Answer.Verdict)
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
