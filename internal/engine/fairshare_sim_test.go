package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// capacity is the rate and the burst that the clients of these simulations share.
const capacity = 2000

// The goal for the traffic between nodes, relative to an ordinary limit. FairShare is known to miss it under
// overload, and the test then fails above the ceiling.
const trafficGoal, trafficCeiling = 1, 1.6

func TestFairShareOfTwentyClients(t *testing.T) {
	suite.Only(t, suite.Long)
	for name, demands := range map[string][]float64{
		"one is greedy": {1, .8, .5}, "several are greedy": {1, 3, .8, .2, 5}, "all are greedy": {2, 3, 1.5},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGoals(t)
			for seed := range fairSeeds(3) {
				p := newPool(t, seed, 10, lan, compile(t, sharedRate(capacity)))
				tenants := mixedTenants(capacity, demands...)
				began := p.Now()
				p.serve(tenants...)
				p.Run(20 * limit.Second)
				g.want("first 10 s, with the bursts", admittedTo(tenants, began, 0, 10)/capacity, .97, 1.11)
				for from := 4.; from <= 10; from++ {
					g.want("any later 10 s", admittedTo(tenants, began, from, from+10)/capacity, .97, 1.01)
				}
				var n, sum, squares float64
				for _, c := range tenants {
					switch part := float64(len(c.admitted)) / float64(len(c.asked)); {
					case c.perSecond > capacity*c.weight/40:
						share := between(c.admitted, began, 4, 20) / c.weight
						n++
						sum += share
						squares += share * share
					case c.random:
						g.want("admitted of random requests", part, .98, 1)
					default:
						g.want("admitted of even requests", part, .99, 1)
					}
				}
				g.want("Jain index", sum*sum/n/squares, .99, 1.0001)
			}
		})
	}
}

func TestFairShareOfAClientThatComesAndGoes(t *testing.T) {
	for name, demand := range map[string]float64{"modest": capacity / 2, "greedy": 2 * capacity} {
		t.Run(name, func(t *testing.T) {
			g := newGoals(t)
			for seed := range fairSeeds(3) {
				p := newPool(t, seed, 10, lan, compile(t, sharedRate(capacity)))
				both := []*tenant{{name: "1-old", perSecond: 2 * capacity, random: true}, {name: "1-new", perSecond: demand}}
				p.serve(both[0])
				p.Run(4 * limit.Second)
				woke := p.Now()
				p.serve(both[1])
				p.Run(4 * limit.Second)
				both[1].stopped = true
				p.Run(2 * limit.Second)
				g.want("its share in the first second", between(both[1].admitted, woke, 0, 1)/(capacity/2), .99, 3)
				g.want("sum in the first second", admittedTo(both, woke, 0, 1)/capacity, .9, 1.1)
				g.want("sum in the next second", admittedTo(both, woke, 1, 2)/capacity, .97, 1.03)
				g.want("sum in the second after it left", admittedTo(both, woke, 4, 5)/capacity, .75, 1.03)
				g.want("sum a second later", admittedTo(both, woke, 5, 6)/capacity, .97, 1.03)
			}
		})
	}
}

func TestFairShareOfANewGreedyClient(t *testing.T) {
	g := newGoals(t)
	for seed := range fairSeeds(3) {
		p := newPool(t, seed, 10, lan, compile(t, sharedRate(capacity)))
		tenants := mixedTenants(capacity, 1, 3, .8, .2, 5)
		p.serve(tenants[1:]...)
		p.Run(4 * limit.Second)
		woke := p.Now()
		p.serve(tenants[0])
		p.Run(limit.Second)
		g.want("sum in its first second", admittedTo(tenants, woke, 0, 1)/capacity, .9, 1.1)
	}
}

// The owner of the capacity crashes, and later joins again.
func TestFairShareWhileThePoolChanges(t *testing.T) {
	suite.Only(t, suite.Long)
	g := newGoals(t)
	for seed := range fairSeeds(3) {
		p := newPool(t, seed, 10, lan, compile(t, sharedRate(capacity)))
		tenants := mixedTenants(capacity, 1, 3, .5, .5, 5)
		began := p.Now()
		p.serve(tenants...)
		p.Run(10 * limit.Second)
		owner := slices.IndexFunc(p.nodes, func(e *engine.Engine) bool { return len(e.Inspector().Report().Shares) > 0 })
		p.kill(owner)
		p.Run(limit.Second)
		p.announce()
		p.Run(5 * limit.Second)
		p.boot(owner)
		p.announce()
		p.Run(6 * limit.Second)
		for _, c := range tenants {
			before := between(c.admitted, began, 4, 10)
			g.want("share from 2 s after the crash", between(c.admitted, began, 12, 16)/before, .95, 1.05)
			g.want("share from 2 s after the start", between(c.admitted, began, 18, 22)/before, .95, 1.05)
		}
	}
}

// crowd sends requests of random clients to random nodes, and returns the admitted ones per second.
func (p *pool) crowd(clients int, perSecond, seconds float64) (admitted float64) {
	var ans request.Answer
	for range int(perSecond * seconds) {
		p.nodes[p.Rand().IntN(len(p.nodes))].Decide(p.Now(), client(fmt.Sprint("1-", p.Rand().IntN(clients))), &ans, nil)
		if ans.Outcome == request.Admitted {
			admitted++
		}
		p.Run(spanOf(1 / perSecond))
	}
	return admitted / seconds
}

// The capacity holds even if a share is less than one request.
func TestFairShareOfACrowd(t *testing.T) {
	suite.Only(t, suite.Long)
	g := newGoals(t)
	for _, c := range [][2]int{{10, 3}, {500, 50}, {500, 200}, {500, 1000}, {500, 100_000}} {
		total := float64(c[0])
		clients := c[1]
		for seed := range fairSeeds(1) {
			p := newPool(t, seed, 3, lan, compile(t, sharedRate(int64(total))))
			p.crowd(clients, 3*total, 2000/total)
			g.want(fmt.Sprintf("%d clients share %v per second", clients, total), p.crowd(clients, 3*total, 5000/total)/total, .97, 1.03)
		}
	}
}

// Each client may use 5 requests in 5 s, by a limit of its own or as its part of a capacity.
func TestFairShareBesideAnOrdinaryLimit(t *testing.T) {
	suite.Only(t, suite.Long)
	g := newGoals(t)
	clients := *fairClients
	shared := sharedRate(int64(5 * clients))
	shared.Rate.Per = "5s"
	for demand, ceiling := range map[float64]float64{.5: trafficGoal, 2: trafficCeiling} {
		measure := func(seed uint64, l policy.Limit) (memory, traffic float64) {
			p := newPoolFor(t, 2*clients, seed, 3, lan, compile(t, l))
			p.crowd(clients, demand*float64(clients), 12)
			for _, e := range p.nodes {
				memory += float64(e.Inspector().Report().Store.Bytes)
			}
			return memory, float64(p.Bytes)
		}
		for seed := range fairSeeds(3) {
			memory, traffic := measure(seed, shared)
			ordinaryMemory, ordinaryTraffic := measure(seed, perClient("ordinary", 5, "5s", 0))
			g.want(fmt.Sprint("memory at a demand of ", demand), memory/ordinaryMemory, 0, 1.01)
			g.wantWithCeiling(fmt.Sprint("traffic at a demand of ", demand), traffic/ordinaryTraffic, 0, trafficGoal, ceiling)
		}
	}
}
