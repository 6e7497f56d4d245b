package estimate_test

import (
	"fmt"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// The network loses, repeats and reorders messages. Once it works again, the ledger has every used
// token, and the estimates of all nodes agree with it.
func TestTokensAreConserved(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.IntRange(2, 5).Draw(t, "nodes")
		c := newPool(hourly, nodes, false, rapid.Uint64().Draw(t, "seed"))
		request := func(i, n int) {
			for range n {
				c.request(i, 1)
			}
		}
		for i := range nodes { // so that all have reported, and have got an update
			request(i, 150)
		}
		c.drive()
		c.Run(20 * limit.Millisecond)

		link := sim.Link{
			Loss: rapid.Float64Range(0, .7).Draw(t, "loss"), Repeat: rapid.Float64Range(0, .5).Draw(t, "repeat"),
			Max: limit.Span(rapid.Int64Range(0, int64(60*limit.Millisecond)).Draw(t, "delay")),
		}
		c.link = func(int) sim.Link { return link }
		for range rapid.IntRange(0, 30).Draw(t, "steps") {
			node := rapid.IntRange(0, nodes-1).Draw(t, "node")
			switch rapid.IntRange(0, 9).Draw(t, "step") {
			case 0:
				c.request(node, -3)
				if c.nodes[node].estimate == nil {
					t.Fatal("the estimate of a counter in use was deleted")
				}
			case 1:
				c.request(node, limit.Amount(rapid.IntRange(2, 50).Draw(t, "cost")))
			default:
				request(node, rapid.IntRange(1, 20).Draw(t, "tokens"))
			}
			c.Run(limit.Span(rapid.Int64Range(0, int64(60*limit.Millisecond)).Draw(t, "pause")))
		}
		c.Run(100 * limit.Millisecond)
		c.link = nil
		used := 0.
		for i := range nodes {
			request(i, 1)
			used += float64(c.nodes[i].used)
		}
		c.Run(3 * limit.Second)

		if got := c.ledger.TotalUsed(&c.params, &c.rule, c.Now()); math.Abs(got-used) > 1e-6 {
			t.Fatalf("the ledger has %v used tokens, want %v", got, used)
		}
		if got := c.ledgerLevel(); math.Abs(got-(1000-used)) > 1e-6 {
			t.Fatalf("the level of the ledger is %v, want %v", got, 1000-used)
		}
		for i := range nodes {
			if got, want := c.level(i), c.ledgerLevel(); math.Abs(got-want) > allowedError(c, want) {
				t.Fatalf("node %d has a level of %v, and the ledger has %v", i, got, want)
			}
		}
	})
}

// In an overload that begins with a full bucket, the ledger's level is right on average. It does not
// matter how the load is distributed, or what nodes use before the owner requests precise reports.
func TestTheLevelOfTheLedgerIsRight(t *testing.T) {
	for _, nodes := range []int{10, 50} {
		for _, times := range []float64{2, 10} {
			for _, skewed := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d nodes, %gx, skewed %v", nodes, times, skewed), func(t *testing.T) {
					c := newPool(bucket(1000, limit.Second, 1000), nodes, false, 1).drive()
					c.link = lan
					weights := make([]float64, nodes)
					for i := range weights {
						weights[i] = 1
						if skewed {
							weights[i] = 1 / float64(i+1)
						}
					}
					c.spread(1000*times, 5*limit.Second, weights...)
					measuring := false
					level := 1000.
					usedBefore := int64(0)
					sum := 0.
					n := 0.
					c.Every(c.Now(), limit.Millisecond, func() bool {
						used := int64(0)
						for _, n := range c.nodes {
							used += n.used
						}
						level = min(1000, level+1) - float64(used-usedBefore)
						usedBefore = used
						if measuring {
							sum += c.ledgerLevel() - level
							n++
						}
						return true
					})
					c.Run(1500 * limit.Millisecond)
					measuring = true
					c.Run(3500 * limit.Millisecond)
					near(t, "the mean error of the ledger's level", sum/n, 0, 10)
				})
			}
		}
	}
}

// While the owner does not answer, each node predicts that the others continue as before. So all
// nodes together admit no more than the refill.
func TestWithoutAnOwnerNodesAdmitTheRefill(t *testing.T) {
	for _, skewed := range []bool{false, true} {
		for seed := range uint64(5) {
			c := newPool(bucket(1000, limit.Second, 1000), 10, false, seed).drive()
			c.link = lan
			weights := make([]float64, 10)
			for i := range weights {
				weights[i] = 1
				if skewed {
					weights[i] = 1 / float64(i+1)
				}
			}
			c.spread(10_000, 3*limit.Second, weights...)
			c.Run(3 * limit.Second)
			c.link = func(int) sim.Link { return sim.Link{Loss: 1} }
			during := c.spread(10_000, 3*limit.Second, weights...)
			c.Run(3 * limit.Second)
			near(t, fmt.Sprintf("skewed %v, seed %d: requests admitted in 3 s", skewed, seed), float64(admitted(during)), 3000, 90)
		}
	}
}

// allowedError returns how wrong an estimate may be if the counter has no refill: one token below
// half of the burst, and otherwise the margin.
func allowedError(c *pool, level float64) float64 {
	if level < c.rule.Full()/2 {
		return 1
	}
	return max(1, level/10)
}
