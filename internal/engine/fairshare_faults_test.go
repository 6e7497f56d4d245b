package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// tokensSince returns the tokens admitted from a time on.
func (r *capacityRun) tokensSince(from limit.Instant) (sum float64) {
	for _, a := range r.admissions {
		if a.at >= from {
			sum += a.tokens
		}
	}
	return sum
}

// greedyAtEachNode gives each node a client of its own, which asks for a burst per second.
func (r *capacityRun) greedyAtEachNode(prefix string, seconds float64) {
	cost := max(1, limit.Amount(r.burst/300))
	for node := range r.nodes {
		r.repeat(0, seconds, r.burst/float64(cost), func() { r.send(node, fmt.Sprint(prefix, node), cost) })
	}
}

// cutOff splits the first node from the others, and tells all of them a second later.
func (r *capacityRun) cutOff() {
	r.Split([]string{r.addrs[0]})
	r.Run(limit.Second)
	lone := r.view(0)
	for i := range lone.Members {
		lone.Members[i].State = gossip.Unreachable
		r.nodes[i+1].Driver().SetView(r.Now(), r.viewWith(i+1, 0, gossip.Unreachable))
	}
	r.nodes[0].Driver().SetView(r.Now(), lone)
}

// breakLink drops all frames between two nodes.
func (r *capacityRun) breakLink(a, b int) {
	r.Link = func(from, to string) sim.Link {
		if ends := []string{r.addrs[a], r.addrs[b]}; slices.Contains(ends, from) && slices.Contains(ends, to) {
			return sim.Link{Loss: 1}
		}
		return lan
	}
}

// Each of three nodes has a greedy client. The figures are the tokens of the 10 s after a fault, relative to
// the rate.
func TestFairShareUnderFaults(t *testing.T) {
	g := newGoals(t)
	for name, c := range map[string]struct {
		fault   func(r *capacityRun, seed int)
		highest [2]float64 // in the first and the next 10 s
	}{
		"a crash":       {func(r *capacityRun, seed int) { r.kill(seed % 3); r.Run(limit.Second); r.announce() }, [2]float64{1.12, 1.12}},
		"a broken link": {func(r *capacityRun, seed int) { r.breakLink(seed%3, (seed+1)%3) }, [2]float64{1.12, 1.12}},
		"a split":       {func(r *capacityRun, _ int) { r.cutOff() }, [2]float64{1.12 + 1./3, 2}},
	} {
		for seed := range fairSeeds(3) {
			r := newCapacityRun(t, seed, 3, capacityOf(300, "1s", 0))
			r.greedyAtEachNode("1-", 25)
			r.Run(5 * limit.Second)
			for i, when := range []string{"first", "next"} {
				began := r.Now()
				if i == 0 {
					c.fault(r, int(seed))
				}
				r.Run(began.Add(10 * limit.Second).Sub(r.Now()))
				g.want(fmt.Sprintf("the %s 10 s after %s", when, name), r.tokensSince(began)/r.rate/10, .9, c.highest[i])
			}
		}
	}
}

// Half of an hourly capacity is used before a fault. New clients then take all that they can, at each node.
// The figures are all tokens, relative to the burst.
func TestFairShareOfAnHourUnderFaults(t *testing.T) {
	g := newGoals(t)
	for name, c := range map[string]struct {
		fault   func(r *capacityRun, seed int)
		highest float64
	}{
		"a crash": {func(r *capacityRun, seed int) { r.kill(seed % 3); r.Run(limit.Second); r.announce() }, 1 + 1./8},
		"a split": {func(r *capacityRun, _ int) { r.cutOff() }, 1.5},
	} {
		for seed := range fairSeeds(3) {
			r := newCapacityRun(t, seed, 3, capacityOf(90_000, "1h", 0))
			r.greedyAtEachNode("1-early", 1./6)
			r.Run(3 * limit.Second)
			c.fault(r, int(seed))
			for round := range 4 {
				r.greedyAtEachNode(fmt.Sprint("1-late", round), 2)
				r.Run(2 * limit.Second)
			}
			g.want(name, r.tokensSince(0)/r.burst, .8, c.highest)
		}
	}
}

// Each node admits from its own estimate, so each can admit one burst before the others' reports arrive. Refill
// then repays the overdraft.
func TestFairShareWithSimultaneousArrivals(t *testing.T) {
	g := newGoals(t)
	for _, nodes := range []int{3, 10} {
		for seed := range fairSeeds(3) {
			r := newCapacityRun(t, seed, nodes, capacityOf(300, "1s", 0))
			for i := range 300 * nodes {
				r.send(i%nodes, fmt.Sprint("1-", i%nodes), 1)
			}
			g.want(fmt.Sprintf("bursts in one instant at %d nodes", nodes), r.tokensSince(0)/r.burst, 1, float64(nodes))
			r.Run(50 * limit.Millisecond)
			r.greedyAtEachNode("1-", 12)
			r.Run(12 * limit.Second)
			g.want(fmt.Sprintf("12 s at %d nodes, relative to the bound", nodes), r.load(), .9, 1)
		}
	}
}

// Callers ask with a cost of 0, work for a second, and then send the cost. So the sum can exceed the bound by
// the work in flight.
func TestFairShareWithCostsAfterTheWork(t *testing.T) {
	const workers, cost = 40, 100
	g := newGoals(t)
	for _, l := range []policy.Limit{capacityOf(1000, "1s", 0), capacityOf(20_000, "1h", 0)} {
		l.Charge = policy.Always
		for seed := range fairSeeds(3) {
			r := newCapacityRun(t, seed, 3, l)
			tokens := 0.
			for i := range workers {
				name := fmt.Sprint("1-", i%10)
				var work func()
				work = func() {
					if !r.send(-1, name, 0) {
						r.At(r.Now().Add(spanOf(.2*r.Rand().Float64())), work)
						return
					}
					tokens += cost
					r.At(r.Now().Add(limit.Second), func() { r.send(-1, name, cost); work() })
				}
				r.At(r.Now().Add(spanOf(.1*float64(i%10)+.1*r.Rand().Float64())), work)
			}
			r.Run(20 * limit.Second)
			g.want("excess per "+l.Rate.Per+", relative to the work in flight", (tokens-r.burst-1.02*r.rate*20)/(workers*cost), -2, 1)
		}
	}
}

// When a split heals, the pool charges what the minority has admitted. That overdraws the total bucket.
func TestFairShareAdmitsModestClientsAfterASplit(t *testing.T) {
	g := newGoals(t)
	for seed := range fairSeeds(3) {
		r := newCapacityRun(t, seed, 3, capacityOf(300, "1s", 0))
		r.greedyAtEachNode("1-", 40)
		r.Run(3 * limit.Second)
		r.cutOff()
		r.Run(20 * limit.Second)
		r.Split()
		r.announce()
		healed := r.Now()
		denied := 0.
		r.Every(r.Now(), 50*limit.Millisecond, func() bool {
			if !r.send(-1, "1-modest", 1) {
				denied++
			}
			return true
		})
		r.Run(5 * limit.Second)
		g.want("denials of the modest client", denied, 0, 0)
		g.want("sum in the first 5 s", r.tokensSince(healed)/r.rate/5, .5, 1.12)
	}
}

// One client reports a cost of ten bursts. It has to repay that, but a modest client does not wait for it.
func TestFairShareAdmitsModestClientsDuringADebt(t *testing.T) {
	l := capacityOf(300, "1s", 0)
	l.Charge = policy.Always
	r := newCapacityRun(t, 1, 1, l)
	r.send(0, "1-debtor", 3000)
	for i := range 100 {
		r.Run(50 * limit.Millisecond)
		if !r.send(0, "1-modest", 2) || r.send(0, "1-debtor", 0) {
			t.Fatalf("request %d: the modest client is denied, or the debtor admitted", i)
		}
	}
}
