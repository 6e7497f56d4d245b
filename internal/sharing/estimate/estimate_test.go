package estimate_test

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// If all requests of a client arrive at one node, that node decides like a limiter without a pool.
func TestTheOnlyNodeWithRequestsDecidesExactly(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, _, nodes := drawRule(t)
		n := newNode(p, nodes)
		if rapid.Bool().Draw(t, "owner has answered") {
			n.receive(start, estimate.Update{Level: float64(p.Burst())})
		}
		var limiter decide.State
		now := start
		for range rapid.IntRange(1, 50).Draw(t, "requests") {
			now = now.Add(limit.Span(rapid.Int64Range(0, int64(p.Per())/5).Draw(t, "gap")))
			cost := limit.Amount(rapid.Int64Range(-3, 1+int64(p.Burst())/3).Draw(t, "cost"))
			next, want := p.Take(limiter, now, cost)
			limiter = next
			if got := n.request(now, cost); got != want {
				t.Fatalf("cost %d with %v tokens left: admitted %v, want %v", cost, n.level(now), got, want)
			}
			if rep := n.counter().Report(now); rep.Level > float64(p.Burst()) {
				t.Fatalf("the node reports a level of %v, above the burst of %v", rep.Level, p.Burst())
			}
		}
	})
}

// This is an invariant of the package: for any updates of the owner, one node admits no more than a
// limiter without a pool.
func TestOneNodeNeverExceedsTheLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, _, _ := drawRule(t)
		n := newNode(p, 5)
		var limiter decide.State // contains what n admitted
		now := start
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(limit.Span(rapid.Int64Range(0, int64(p.Per())/10).Draw(t, "gap")))
			if rapid.IntRange(0, 3).Draw(t, "step") == 0 {
				n.receive(now, estimate.Update{
					Level: rapid.Float64Range(-1e6, 1e6).Draw(t, "level"), Rate: rapid.Float64Range(0, 1e4).Draw(t, "rate"),
					Demand: rapid.Float64Range(0, 1e5).Draw(t, "demand"), Others: 3,
				})
				continue
			}
			cost := limit.Amount(rapid.Int64Range(1, 1+int64(p.Burst())/2).Draw(t, "cost"))
			if !n.request(now, cost) {
				continue
			}
			next, ok := p.Take(limiter, now, cost)
			if !ok {
				t.Fatalf("the node admitted a cost of %d above the limit", cost)
			}
			limiter = next
		}
	})
}

// Nodes with the same demand and level admit with the same probability, so it does not matter where
// a client sends its requests.
func TestNodesWithEqualEstimatesHaveOneProbability(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, rule, _ := drawRule(t)
		users := rapid.IntRange(2, 20).Draw(t, "users")
		requests := rapid.IntRange(2, 300).Draw(t, "requests to each node")
		level := rapid.Float64Range(-1, float64(p.Burst())).Draw(t, "level")
		const gap = 3 * limit.Millisecond
		const demand = float64(limit.Second / gap) // of each node
		var probabilities []float64
		for range users {
			n := newNode(p, users)
			n.rule = rule
			now := start
			for range requests {
				now = now.Add(gap)
				n.request(now, 1)
			}
			others := float64(users - 1)
			n.receive(now, estimate.Update{Level: level, Rate: others * demand / 2, Demand: others * demand, Others: int32(users - 1), KnowsNode: true, Seen: n.estimate.Used(), Generation: 1})
			probabilities = append(probabilities, n.estimate.Probability(&n.params, &n.rule, n.state, now))
		}
		for _, got := range probabilities {
			if got != probabilities[0] || got < 0 || got > 1 {
				t.Fatalf("at a level of %v the probabilities are %v, want one from 0 to 1", level, probabilities)
			}
		}
	})
}

// The node has just got an update, and then one request. 10 tokens refill per second.
func TestWhatANodeAdmitsAfterAnUpdate(t *testing.T) {
	for _, c := range []struct {
		name   string
		update estimate.Update
		cost   limit.Amount
		after  limit.Span
		want   bool
	}{
		{"the last token", estimate.Update{Level: 1}, 1, 0, true},
		{"less than one token is left", estimate.Update{Level: .99}, 1, 0, false},
		{"a cost of all that is left", estimate.Update{Level: 41}, 41, 0, true},
		{"a cost of more than is left", estimate.Update{Level: 40}, 41, 0, false},
		{"a cost above the burst", estimate.Update{Level: 100}, 101, 0, false},
		{"a cost of 0 with a token left", estimate.Update{Level: 1}, 0, 0, true},
		{"a cost of 0 without a token", estimate.Update{Level: .5}, 0, 0, false},
		{"a refund during an overdraft", estimate.Update{Level: -50}, -1, 0, true},
		{"the refill of 0.5 s", estimate.Update{Level: 0}, 5, 500 * limit.Millisecond, true},
		{"more than the refill of 0.5 s", estimate.Update{Level: 0}, 6, 500 * limit.Millisecond, false},
		{"other nodes use 4 of 5 tokens", estimate.Update{Level: 0, Rate: 8}, 2, 500 * limit.Millisecond, false},
		{"other nodes use 3 of 5 tokens", estimate.Update{Level: 0, Rate: 6}, 2, 500 * limit.Millisecond, true},
		{"the prediction of other nodes lasts for Hold", estimate.Update{Level: 0, Rate: 10}, 1, estimate.Hold, false},
		{"then the refill of a second is left", estimate.Update{Level: 0, Rate: 10}, 10, estimate.Hold + limit.Second, true},
		{"an overdraft of 10 is repaid after 1 s", estimate.Update{Level: -10}, 1, limit.Second, false},
		{"the next token refills 0.1 s later", estimate.Update{Level: -10}, 1, 1100 * limit.Millisecond, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(10, limit.Second, 100), 3)
			n.receive(start, c.update)
			if got := n.request(start.Add(c.after), c.cost); got != c.want {
				t.Errorf("admitted %v, want %v, with %v tokens left", got, c.want, n.level(start.Add(c.after)))
			}
		})
	}
}

// Below one token all nodes deny, so a node must not predict usage of the others. 1000 tokens
// refill per second. The other nodes have ten times that demand, and use nearly the whole refill
// when they can.
func TestOtherNodesDenyDuringAnOverdraft(t *testing.T) {
	const demand = 10_000
	for _, c := range []struct {
		name     string
		level    float64
		after    limit.Span
		min, max float64
	}{
		{"half a token and a refill of 0.5", .5, limit.Millisecond / 2, 1, 1},
		{"the refill has repaid 10 tokens", -10, 10 * limit.Millisecond, 0, 0},
		{"then one token refills", -10, 11 * limit.Millisecond, 1, 1},
		{"then the other nodes use the refill", -10, 16 * limit.Millisecond, 1, 2},
		{"the other nodes use the refill at once", 1, 5 * limit.Millisecond, 1, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(1000, limit.Second, 1000), 50)
			admitted := demand * n.rule.CommonProbability(c.level, demand)
			n.receive(start, estimate.Update{Level: c.level, Rate: admitted, Demand: demand, Others: 49})
			if got := n.level(start.Add(c.after)); got < c.min-1e-6 || got > c.max+1e-6 {
				t.Errorf("the level changes from %v to %v in %v, want %v to %v", c.level, got, c.after.Duration(), c.min, c.max)
			}
		})
	}
}

// The node has reported 20 of its 30 tokens when an update arrives.
func TestUsageThatTheOwnerHasNotChargedIsSubtracted(t *testing.T) {
	for _, c := range []struct {
		name   string
		update estimate.Update
		want   float64
	}{
		{"the owner has charged all 30", estimate.Update{Level: 900, KnowsNode: true, Seen: 30, Generation: 1}, 900},
		{"the owner has charged 20", estimate.Update{Level: 900, KnowsNode: true, Seen: 20, Generation: 1}, 890},
		{"the owner has predicted 34, which is 4 too many", estimate.Update{Level: 900, KnowsNode: true, Seen: 34, Generation: 1}, 904},
		{"an update for all nodes contains what was reported", estimate.Update{Level: 900}, 890},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(hourly, 3)
			for range 20 {
				n.request(start, 1)
			}
			n.counter().Report(start)
			for range 10 {
				n.request(start, 1)
			}
			n.receive(start, c.update)
			near(t, "the level", n.level(start), c.want, 1e-9)
		})
	}
}

// A client sends all its requests to one node for 20 ms, then to the other nine, and returns after
// 200 ms. At ten times the limit, a tenth of the requests must be admitted here too.
func TestAClientThatMovesBetweenNodesGetsItsPart(t *testing.T) {
	const rate, nodes, demand = 1000, 10, 10_000
	const visit, cycle = 20 * limit.Millisecond, 200 * limit.Millisecond
	n := newNode(bucket(rate, limit.Second, rate), nodes)
	random := rand.New(rand.NewPCG(1, 2))
	now := start
	requests := 0.
	admitted := 0.
	for now < start.Add(20*limit.Second) {
		now = now.Add(limit.Span(random.ExpFloat64() / demand * float64(limit.Second)))
		if since := now.Sub(start) % cycle; since > visit {
			now = now.Add(cycle - since)
		}
		n.receive(now, estimate.Update{
			Level: n.rule.TargetLevel(), Rate: rate, Demand: demand - n.estimate.Demand(now), Others: nodes - 1,
			KnowsNode: true, Seen: n.estimate.Used(), Generation: 1,
		})
		requests++
		if n.request(now, 1) {
			admitted++
		}
	}
	near(t, "the admitted part of the requests", admitted/requests, .1, .01)
}

// An estimate can begin with a state that is full of usage by other nodes. If they get refunds,
// this node may use the tokens.
func TestRefundsOfOtherNodesCanBeUsed(t *testing.T) {
	n := newNode(must(decide.FixedWindow(1000, limit.Day)), 3)
	n.state = n.params.Debit(n.state, start, 1000)
	n.startEstimate(start)
	if n.request(start, 1) {
		t.Error("a request was admitted with no token left")
	}
	n.receive(start, estimate.Update{Level: 500})
	if !n.request(start, 1) {
		t.Error("a request was denied with 500 tokens left")
	}
}
