package engine_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var pacedSeeds = flag.Uint64("paced-seeds", 1, "seeds for each case of TestAPacedClientIsNotDenied")

// livePool is a pool whose members change while clients call it. Nodes learn of a change at different times.
type livePool struct {
	*pool
	states  []gossip.MemberState // by node; 0: not a member
	serving []int                // nodes that get calls
	alone   *engine.Engine       // decides the same calls, for comparison
}

// newLivePool returns a pool of three nodes, with addresses for three more.
func newLivePool(t testing.TB, seed uint64, snapshot *policy.Snapshot) *livePool {
	p := &livePool{pool: newPool(t, seed, 3, sim.Link{Min: 100_000, Max: 2 * limit.Millisecond}, snapshot), alone: newEngine(t, snapshot)}
	p.serving = []int{0, 1, 2}
	p.states = []gossip.MemberState{gossip.Alive, gossip.Alive, gossip.Alive, 0, 0, 0}
	for i := 3; i < len(p.states); i++ {
		p.addrs = append(p.addrs, fmt.Sprintf("10.0.0.%d:7946", i+1))
		p.nodes = append(p.nodes, nil)
	}
	p.announce(0, gossip.Alive)
	p.Run(3*limit.Second + p.upTo(limit.Second))
	return p
}

func (p *livePool) upTo(d limit.Span) limit.Span { return limit.Span(p.Rand().Int64N(int64(d))) }

// showView gives node i the current members.
func (p *livePool) showView(i int) {
	v := gossip.View{Leaving: p.states[i] == gossip.Leaving}
	for j, state := range p.states {
		if j != i && state != 0 {
			v.Members = append(v.Members, gossip.Member{Name: nameOf(j), Address: p.addrs[j], State: state})
		}
	}
	if e := p.nodes[i]; e != nil {
		e.Driver().SetView(p.Now(), v)
	}
}

// announce changes the state of a node. All nodes know it within 200 ms.
func (p *livePool) announce(i int, state gossip.MemberState) {
	p.states[i] = state
	for j := range p.nodes {
		p.At(p.Now().Add(p.upTo(200*limit.Millisecond)), func() { p.showView(j) })
	}
}

func (p *livePool) add(i int) {
	p.boot(i)
	p.announce(i, gossip.Alive)
	p.showView(i)
	p.join()
	p.serving = append(p.serving, i)
	p.Run(p.upTo(limit.Second))
}

func (p *livePool) stopCalls(i int) {
	p.serving = slices.DeleteFunc(p.serving, func(j int) bool { return j == i })
}

// remove stops a node as planned. It may still get calls while it hands its counters over.
func (p *livePool) remove(i int) {
	p.announce(i, gossip.Leaving)
	p.Run(p.upTo(400 * limit.Millisecond))
	p.stopCalls(i)
	p.Run(200 * limit.Millisecond)
	for end := p.Now().Add(10 * limit.Second); !p.nodes[i].Driver().Left(); p.Run(gossip.Interval) {
		if p.Now() > end {
			p.t.Fatalf("node %d has not left after 10 s", i)
		}
	}
	p.kill(i)
	p.announce(i, 0)
	p.Run(p.upTo(limit.Second))
}

func (p *livePool) rollOut() {
	for i := range 3 {
		p.add(i + 3)
		p.remove(i)
	}
}

func (p *livePool) scale() {
	p.add(3)
	p.add(4)
	p.Run(2 * limit.Second)
	p.remove(0)
	p.remove(4)
}

func (p *livePool) crash() {
	p.stopCalls(0)
	p.kill(0)
	p.Run(600*limit.Millisecond + p.upTo(1200*limit.Millisecond))
	p.announce(0, gossip.Unreachable)
	p.Run(2 * limit.Second)
	p.add(0)
}

// changePolicy gives the nodes a snapshot, one after another.
func (p *livePool) changePolicy(s *policy.Snapshot) {
	p.alone.Driver().SetPolicy(p.Now(), s)
	for _, i := range p.serving {
		p.nodes[i].Driver().SetPolicy(p.Now(), s)
		p.Run(p.upTo(200 * limit.Millisecond))
	}
}

// pacedClient waits after each call for as long as its cost takes at the client's rate.
type pacedClient struct {
	percent int    // of the limit's rate
	spread  string // "round robin", "random" or "sticky"
	maxCost int
	pauses  bool

	calls, deniedAlone int
	denied             []limit.Instant
}

// pacedClients returns a client of each kind.
func pacedClients() (all []*pacedClient) {
	for _, spread := range []string{"round robin", "random", "sticky"} {
		for _, pauses := range []bool{false, true} {
			for _, c := range []pacedClient{{percent: 80, maxCost: 1}, {percent: 90, maxCost: 1}, {percent: 70, maxCost: 3}, {percent: 80, maxCost: 3}} {
				c.spread = spread
				c.pauses = pauses
				all = append(all, &c)
			}
		}
	}
	return all
}

func (c *pacedClient) String() string {
	return fmt.Sprintf("%d %%, %s, costs up to %d, pauses %t", c.percent, c.spread, c.maxCost, c.pauses)
}

// pace makes a client call the pool from now on. Per is the period of the limit.
func (p *livePool) pace(c *pacedClient, requests int64, per limit.Span) {
	req := client(c.String())
	turn := 0
	var call func()
	call = func() {
		switch {
		case c.spread == "round robin":
			turn++
		case c.spread == "random" || p.Rand().IntN(30) == 0:
			turn = p.Rand().IntN(60)
		}
		req.Cost = limit.Amount(1 + p.Rand().IntN(c.maxCost))
		c.calls++
		if ask(p.alone, p.Now(), req).Outcome != request.Admitted {
			c.deniedAlone++
		} else if ask(p.nodes[p.serving[turn%len(p.serving)]], p.Now(), req).Outcome != request.Admitted {
			c.denied = append(c.denied, p.Now())
		}
		gap := per * limit.Span(req.Cost) * 100 / limit.Span(requests*int64(c.percent))
		if c.pauses && p.Rand().Int64N(2*requests) == 0 {
			gap += p.upTo(2 * per)
		}
		p.At(p.Now().Add(gap), call)
	}
	p.At(p.Now().Add(p.upTo(limit.Second)), call)
}

// The pool admits every call of a client below its limit that a single node admits. Before and after each
// event, the pool is calm for a period of the limit.
func TestAPacedClientIsNotDenied(t *testing.T) {
	for _, rate := range []policy.Rate{{Requests: 20, Per: "1s"}, {Requests: 600, Per: "1m"}} {
		for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow} {
			l := perClient("client", rate.Requests, rate.Per, 0)
			l.Algorithm = algorithm
			raised := l
			raised.Rate.Requests += rate.Requests / 10
			for _, event := range []struct {
				name string
				run  func(*livePool)
			}{
				{"rollout", (*livePool).rollOut},
				{"scaling", (*livePool).scale},
				{"crash", (*livePool).crash},
				{"policy change", func(p *livePool) {
					p.changePolicy(compile(p.t, raised))
					p.Run(2 * limit.Second)
					p.changePolicy(compile(p.t, l))
				}},
			} {
				t.Run(fmt.Sprintf("%s of %d per %s/%s", algorithm, rate.Requests, rate.Per, event.name), func(t *testing.T) {
					if rate.Per == "1m" && algorithm != policy.SlidingWindow {
						suite.Part(t, suite.Long) // it simulates minutes
					}
					for seed := range *pacedSeeds {
						checkPacedClients(t, seed, l, event.run)
					}
				})
			}
		}
	}
}

func checkPacedClients(t *testing.T, seed uint64, l policy.Limit, event func(*livePool)) {
	per, _, err := policy.ParsePer(l.Rate.Per)
	if err != nil {
		t.Fatal(err)
	}
	p := newLivePool(t, seed, compile(t, l))
	clients := pacedClients()
	for _, c := range clients {
		p.pace(c, l.Rate.Requests, per)
	}
	p.Run(per/2 + limit.Second + p.upTo(per))
	began := p.Now()
	event(p)
	p.Run(per + 2*limit.Second)
	for _, c := range clients {
		if len(c.denied) > 0 {
			t.Errorf("seed %d, %v: %d of %d calls denied, from %v to %v after the event began; a single node denies %d others",
				seed, c, len(c.denied), c.calls, c.denied[0].Sub(began).Duration(), c.denied[len(c.denied)-1].Sub(began).Duration(), c.deniedAlone)
		}
	}
}

// One call says nothing about the next second, whatever it costs.
func TestALargeCallLeavesTheRestToOtherNodes(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow} {
		l := perClient("client", 10, "50s", 0)
		l.Algorithm = algorithm
		p := newLivePool(t, 1, compile(t, l))
		for cost := range limit.Amount(9) {
			for _, wait := range []limit.Span{50 * limit.Millisecond, limit.Second} {
				req := client(fmt.Sprint(cost, wait))
				req.Cost = cost + 1
				ask(p.nodes[0], p.Now(), req)
				p.Run(wait)
				req.Cost = 9 - cost
				if ask(p.nodes[1], p.Now(), req).Outcome != request.Admitted {
					t.Errorf("%s of 10: a cost of %d is denied %v after a cost of %d", algorithm, req.Cost, wait.Duration(), cost+1)
				}
			}
		}
	}
}
