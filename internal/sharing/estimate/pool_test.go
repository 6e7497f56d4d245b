package estimate_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func lan(int) sim.Link { return sim.Link{Min: limit.Millisecond, Max: 3 * limit.Millisecond} }

// spread sends requests to all nodes by weight, and returns a tally for each.
func (c *pool) spread(perSecond float64, d limit.Span, weights ...float64) []*tally {
	sum := 0.0
	for _, w := range weights {
		sum += w
	}
	all := make([]*tally, len(weights))
	for i, w := range weights {
		all[i] = &tally{}
		if w > 0 {
			all[i] = c.offer(i, perSecond*w/sum, d, 1)
		}
	}
	return all
}

func admitted(all []*tally) (n int) {
	for _, t := range all {
		n += t.admitted
	}
	return n
}

// A pool admits the limit in an overload, and all requests below the limit. It does not matter which
// nodes receive the requests.
func TestAPoolAdmitsWhatOneNodeWouldAdmit(t *testing.T) {
	const seconds = 4
	for _, weights := range [][]float64{
		{1, 1, 1},
		{16, 3, 1},
		{1, 0, 0},
		{1, 1, 1, 1, 1, 1, 1, 1, 1, 1},
	} {
		for _, load := range []float64{.9, 2, 10} {
			t.Run(fmt.Sprintf("%v times the limit over %v", load, weights), func(t *testing.T) {
				c := newPool(bucket(1000, limit.Second, 1000), len(weights), false, 1).drive()
				c.link = lan
				all := c.spread(1000*load, seconds*limit.Second, weights...)
				c.Run(seconds * limit.Second)
				want := 1000 * load * seconds
				margin := 1.
				if load > 1 {
					want = 1000*seconds + 1000
					margin = 100
				}
				near(t, "the number of admitted requests", float64(admitted(all)), want, margin)
			})
		}
	}
}

func TestAllNodesAdmitTheSamePart(t *testing.T) {
	weights := make([]float64, 10)
	for i := range weights {
		weights[i] = 1 / float64(i+1)
	}
	c := newPool(bucket(1000, limit.Second, 1000), 10, false, 1).drive()
	c.link = lan
	all := c.spread(10_000, 10*limit.Second, weights...)
	c.Run(10 * limit.Second)
	sum := 0.
	squares := 0.
	for _, a := range all {
		sum += a.ratio()
		squares += a.ratio() * a.ratio()
	}
	if jain := sum * sum / squares / 10; jain < .9997 { // 1: all nodes admit the same part
		t.Errorf("Jain's index of the admitted parts on ten nodes is %.4f, want at least 0.9997", jain)
	}
}

// After an outage, a node reports old usage. Refill has replaced those tokens meanwhile, so the pool
// must not deny a client that stays below its limit.
func TestALateReportDoesNotDenyAClientBelowItsLimit(t *testing.T) {
	for _, outage := range []limit.Span{100 * limit.Millisecond, 900 * limit.Millisecond, 3 * limit.Second, 9 * limit.Second} {
		t.Run(outage.Duration().String(), func(t *testing.T) {
			c := newPool(bucket(1000, limit.Second, 1000), 3, false, 1).drive()
			c.link = lan
			denied := func(d limit.Span) int {
				all := c.spread(900, d, 1, 1, 1)
				c.Run(d)
				requests := 0
				for _, a := range all {
					requests += a.requests
				}
				return requests - admitted(all)
			}
			if n := denied(2 * limit.Second); n > 0 {
				t.Errorf("%d requests were denied before the outage", n)
			}
			c.link = func(node int) sim.Link {
				if node == 0 {
					return sim.Link{Loss: 1}
				}
				return lan(node)
			}
			if n := denied(outage); n > 0 {
				t.Errorf("%d requests were denied during the outage", n)
			}
			c.link = lan
			if n := denied(5 * limit.Second); n > 0 {
				t.Errorf("%d of 4500 requests were denied after the outage", n)
			}
		})
	}
}

// The owner refunds late reported tokens as far as the bucket overflowed since their use.
func TestRefunds(t *testing.T) {
	type report struct {
		node       int32
		at         limit.Span
		used       int64
		age        limit.Span
		generation uint16
	}
	s := limit.Second
	ms := limit.Millisecond
	for _, c := range []struct {
		name    string
		reports []report
		want    float64 // level after the last report; the burst is 1000, and the refill 100 per second
	}{
		{"refill since then exceeds the usage", []report{{1, 20 * s, 50, s / 2, 1}}, 1000},
		{"refill since then is a part of the usage", []report{{1, 20 * s, 50, s / 10, 1}}, 960},
		{"there was no refill since then", []report{{1, 20 * s, 50, 0, 1}}, 950},
		{"a refund has at most the overflow of half a minute", []report{{1, 100 * s, 5000, 60 * s, 1}}, -1000},
		{"half a minute of refill is 3000 tokens", []report{{1, 100 * s, 3500, 60 * s, 1}}, 500},
		{"overflow is refunded once", []report{{1, 20 * s, 40, 400 * ms, 1}, {2, 20 * s, 40, 400 * ms, 1}}, 960},
		{"recent usage gets only later overflow", []report{{1, 20 * s, 1000, 0, 1}, {2, 20*s + 600*ms, 60, 620 * ms, 1}}, 60 - 60*496/620},
		{"the bucket was not full since then", []report{{1, s, 1000, 0, 1}, {1, 6 * s, 1100, 2 * s, 1}, {1, 7 * s, 1200, s, 1}}, 400},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newOwner(bucket(100, limit.Second, 1000), 3, start)
			at := start
			for i, r := range c.reports {
				for ; at < start.Add(r.at); at = at.Add(50 * limit.Millisecond) {
					b.level(at) // as regular checks do
				}
				b.apply(at, r.node, uint32(i), estimate.Report{Used: r.used, Age: r.age, Generation: r.generation, Fresh: true})
			}
			near(t, "the level", b.level(at), c.want, .3)
		})
	}
	window := newOwner(must(decide.FixedWindow(1000, 100*limit.Second)), 3, start)
	window.apply(start.Add(20*s), 1, 1, estimate.Report{Used: 50, Age: 10 * s, Generation: 1, Fresh: true})
	near(t, "the level of a window, which has no refill", window.level(start.Add(20*s)), 950, 1e-9)
}

// The refund is exact to the millisecond. When many nodes report at once, small errors add up.
func TestARefundIsExactToTheMillisecond(t *testing.T) {
	ms := limit.Millisecond
	for _, c := range []struct {
		created, reported, age limit.Span
		want                   float64 // tokens, with a refill of 1000 per second
	}{
		{ms, ms, ms, 1},
		{12 * ms, 12 * ms, 4 * ms, 4},
		{12 * ms, 12 * ms, 17 * ms, 17},
		{12 * ms, 14 * ms, 4 * ms, 4},
		{0, 15 * ms, 4 * ms, 4},
		{0, 79 * ms, 64 * ms, 64},
	} {
		b := newOwner(bucket(1000, limit.Second, 1000), 10, start)
		b.Ledger = estimate.NewLedger(&b.rule, start.Add(c.created), start.Add(c.created))
		at := start.Add(c.reported)
		b.level(at)
		for node := range int32(10) {
			b.apply(at, node, 1, estimate.Report{Used: 50, Age: c.age, Generation: 1, Fresh: true})
		}
		what := fmt.Sprintf("ledger created after %v, report after %v: the refund for %v", c.created.Duration(), c.reported.Duration(), c.age.Duration())
		near(t, what, b.level(at)-500, c.want, .1)
	}
}

// A node's level is too high after a lost update. Its next report contains that level, so the owner
// sends the update again.
func TestAReportRevealsALostUpdate(t *testing.T) {
	c := newPool(bucket(1000, limit.Second, 1000), 3, false, 1).drive()
	c.link = lan
	c.spread(3000, 20*limit.Second, 1, 1, 1)
	c.Run(2 * limit.Second)
	near(t, "the level of node 0", c.level(0), c.ledgerLevel(), 30)

	// Now node 0 has a high level, and knows no demand of the others.
	n := c.nodes[0]
	counter := n.counter()
	counter.Settle(c.Now())
	counter.Receive(c.Now(), &estimate.Update{Level: 800})
	if excess := c.level(0) - c.ledgerLevel(); excess < 500 {
		t.Fatalf("the level of node 0 is too high by %v, want at least 500", excess)
	}
	c.Run(150 * limit.Millisecond)
	near(t, "the level of node 0 soon after", c.level(0), c.ledgerLevel(), 30)
}

func TestABurstOnAllNodesIsRepaid(t *testing.T) {
	for _, nodes := range []int{2, 3, 10} {
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
			c := newPool(bucket(100, limit.Second, 100), nodes, false, 1).drive()
			c.link = lan
			total := 0
			for i := range nodes { // before any message arrives
				for range 200 {
					if c.request(i, 1) {
						total++
					}
				}
			}
			if total != 100*nodes {
				t.Errorf("%d requests were admitted at once, want the burst on each of %d nodes", total, nodes)
			}
			weights := make([]float64, nodes)
			for i := range weights {
				weights[i] = 1
			}
			all := c.spread(500, 20*limit.Second, weights...)
			c.Run(20 * limit.Second)
			near(t, "the requests admitted in 20 s", float64(total+admitted(all)), 100+20*100, 15)
		})
	}
}

func TestAColdStartQuotaLimitsABurstOnAllNodes(t *testing.T) {
	c := newPool(bucket(100, limit.Second, 100), 10, true, 1).drive()
	total := 0
	for i := range 10 {
		for range 200 {
			if c.request(i, 1) {
				total++
			}
		}
	}
	if total != 100 {
		t.Errorf("%d requests were admitted at once, want 10 on each of 10 nodes", total)
	}
	c.link = lan
	all := c.spread(500, 10*limit.Second, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1)
	c.Run(10 * limit.Second)
	near(t, "the requests admitted in 10 s", float64(total+admitted(all)), 1100, 15)
}

// Two nodes have updates of a counter, and use it for the first time at the same moment. The owner
// charges the first report of both.
func TestFirstReportsAfterAnUpdateAreCharged(t *testing.T) {
	c := newPool(bucket(100, limit.Hour, 100), 3, false, 1).drive()
	for range 60 {
		c.request(0, 1)
	}
	c.Run(1500 * limit.Millisecond) // now all nodes know that 40 are left
	used := 60
	for range 20 {
		for i := 1; i < 3; i++ {
			if c.request(i, 1) {
				used++
			}
		}
	}
	c.Run(limit.Second)
	near(t, "the level of the ledger", c.ledgerLevel(), float64(100-used), 1)
	for i := range 3 {
		near(t, fmt.Sprintf("the level of node %d", i), c.level(i), float64(100-used), 1)
	}
}
