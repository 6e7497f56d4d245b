package call

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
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
func (c *crowd) stats() (sum queueing.Stats) {
	for _, e := range c.nodes {
		for _, s := range e.Inspector().Report().Queues {
			sum.Waiting += s.Waiting
			sum.CouldNotWait += s.CouldNotWait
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
		if len(e.Inspector().Report().Shares) > 0 {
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
		"a large weight":    {policy.Override{Weight: 10}, []client{{"a", anyNode, 40, shortWork, .83}, {"b", anyNode, 9, shortWork, .08}, {"c", anyNode, 9, shortWork, .08}}},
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
			parts := pool.measure(40*limit.Second, 20)
			busy := 0.0
			for _, client := range c.clients {
				busy += parts[client.name]
				if math.Abs(parts[client.name]-client.want) > .03 {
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
		if s := c.stats(); s.Waiting != 0 || s.CouldNotWait != 3 || s.Ended[queueing.TimedOut] != 6 {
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
	c.Run(5 * ms)
	for i := range 500 {
		if i%50 == 0 { // all but the first one find the queue full
			c.send(fmt.Sprint("modest", i/100), anyNode, 10*ms, nil)
		}
		c.Run(ms)
		c.send("flood", anyNode, 10*ms, nil)
	}
	c.Run(100 * ms)
	if s := c.stats(); s.Waiting != 20 || s.Ended[queueing.Full] != 490 {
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
		c.Run(limit.Second)
		if !next.granted || c.stats().Ended[queueing.Left] != 1 {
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
			c.Run(20 * ms)
			if other.InFlight != nil {
				c.Run(hold.ReturnTime)
			}
			if over.Answer.Outcome != request.Denied || !over.over || over.Answer.Unavailable() {
				t.Errorf("%+v, node %d: the request is still waiting, or got %+v", other, node, over.Answer.Verdict)
			}
		}
		c.Run(4 * limit.Second)
		if !within.granted {
			t.Errorf("%+v: a client within its quota got %+v", other, within.Answer.Verdict)
		}
	}
}

func TestNewSlotsGoToWaitingRequests(t *testing.T) {
	c := waitingCrowd(t, capacity(1))
	c.loops("a", anyNode, 9, limit.Minute)
	c.Run(limit.Second)
	c.setPolicy(capacity(7))
	c.Run(20 * ms)
	if c.inUse != 7 {
		t.Errorf("%d requests run, want 7", c.inUse)
	}
	withoutQueue := capacity(7)
	withoutQueue.Wait = nil
	c.setPolicy(withoutQueue)
	c.Run(20*ms + hold.ReturnTime)
	if len(c.denied("a")) != 2 {
		t.Errorf("%d requests are denied after the queue has gone, want 2", len(c.denied("a")))
	}
}

// An operator stops a flood by an override. Its waiting requests must not keep the slots that they are called for.
func TestARequestThatALimitNoLongerCountsReturnsItsSlot(t *testing.T) {
	excluding := capacity(2)
	excluding.When = []string{byClient + " != 'flood'"}
	for _, changed := range []policy.Limit{
		capacity(2, policy.Override{Key: []string{"flood"}, Deny: true}), capacity(2, policy.Override{Key: []string{"flood"}, Unlimited: true}), excluding,
	} {
		c := waitingCrowd(t, capacity(2))
		for range 30 {
			c.send("flood", anyNode, shortWork, nil)
		}
		c.Run(100 * ms)
		c.setPolicy(changed)
		c.Run(limit.Second)
		c.loops("audit", anyNode, 2, limit.Minute)
		c.Run(100 * ms)
		if c.inUse != 2 || len(c.ended) != 32 {
			t.Errorf("%+v: %d of 2 slots are free, and %d of 32 requests have an answer", changed, c.inUse, len(c.ended))
		}
	}
}

func TestCallersThatLeaveBeforeTheirResponseCountAsDropped(t *testing.T) {
	for name, c := range map[string]struct {
		blocked, patience float64 // seconds
		want              uint64
	}{"after a wait": {2, 2.5, 1}, "without a wait": {.01, .5, 0}, "with an answer": {2, 9, 0}} {
		p := trial{t, 1}.pool(capacity(1))
		p.send("other", 0, seconds(c.blocked), nil)
		g := &group{name: "a", length: 2, rate: .01, batch: 1, begin: .1, patience: c.patience}
		p.play(0, 10, g)
		if got := p.stats().Ended[queueing.Left]; got != c.want || g.calls == 0 {
			t.Errorf("%s: %d requests count as dropped, want %d: %+v", name, got, c.want, g)
		}
	}
}

// A caller of the HTTP API that leaves while its answer is on the way never returns the slot.
func TestFewSlotsGoToCallersThatAreAboutToLeave(t *testing.T) {
	for _, keys := range []int{1, newKeys} {
		g := &group{name: "a", keys: keys, length: .2, rate: 150, patience: 2, finishes: true}
		trial{t, 1}.pool(capacity(20)).play(0, 45, g)
		if g.closeCalls > 1 || g.answers < 80 {
			t.Errorf("%d keys: %d slots were granted at the last moment, and %.0f requests a second answered", keys, g.closeCalls, g.answers)
		}
	}
}
