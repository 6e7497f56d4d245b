package call

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// A law says that a scenario yields at least a percentage, with every seed.
type law struct {
	name     string
	least    float64
	scenario func(trial) (fraction float64)
}

func checkLaws(t *testing.T, laws []law) {
	t.Parallel()
	for _, l := range laws {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			var all []float64
			for seed := range suite.Size[uint64](1, 100) {
				got := 100 * l.scenario(trial{t, seed + 1})
				if got < l.least || math.IsNaN(got) {
					t.Errorf("seed %d yields %.1f %%, want at least %v", seed+1, got, l.least)
				}
				all = append(all, got)
			}
			slices.Sort(all)
			t.Logf("%s: worst %.1f, median %.1f, law %v", l.name, all[0], all[len(all)/2], l.least)
		})
	}
}

// callRate returns a shared rate that counts calls, whatever they cost.
func callRate(perSecond float64, burst int64, overrides ...policy.Override) policy.Limit {
	l := tokenRate(perSecond, burst, overrides...)
	l.Cost = "1"
	return l
}

// tokenRate returns a shared rate whose period is a minute. So is that of its minimums.
func tokenRate(perSecond float64, burst int64, overrides ...policy.Override) policy.Limit {
	l := sharedRate(int64(60*perSecond), burst, overrides...)
	l.Rate.Per = "1m"
	return l
}

// modelRate returns a tokenRate whose costs come from the responses.
func modelRate(perSecond float64, burst int64, overrides ...policy.Override) policy.Limit {
	l := tokenRate(perSecond, burst, overrides...)
	l.Cost = "usage.total"
	return l
}

func lowBatch(minimum int64) policy.Override {
	return policy.Override{Key: []string{"batch"}, Priority: "Low", Minimum: minimum}
}

func weighted(client string, weight int64) policy.Override {
	return policy.Override{Key: []string{client}, Weight: weight}
}

func TestTheScarceLimitDecides(t *testing.T) {
	checkLaws(t, []law{
		{"interactive calls at a slow vendor", 90, func(tr trial) float64 {
			interactive := &group{name: "interactive", length: .5, rate: 2, batch: 1, begin: 3}
			batch := &group{name: "batch", length: 5, spread: .12, workers: 10, upTo: 60}
			tr.pool(capacity(4, lowBatch(1)), callRate(8, 1, lowBatch(60))).play(8, 200, interactive, batch)
			return interactive.served()
		}},
		{"slots of short requests beside an unreached rate", 45, func(tr trial) float64 {
			short := &group{name: "short", length: .4, workers: 20}
			tr.pool(capacity(8), callRate(50, 5)).play(20, 100, short, &group{name: "long", length: 4, workers: 20})
			return short.slots / 8
		}},
		{"interactive calls at three limits against one", 75, func(tr trial) float64 {
			calls := func(limits ...policy.Limit) float64 {
				interactive := &group{name: "interactive", length: .2, workers: 1, cost: 100}
				tr.pool(limits...).play(20, 100, interactive, &group{name: "batch", length: .2, workers: 6, cost: 2000, upTo: 60})
				return interactive.answers
			}
			tokens := tokenRate(1000, 2000, lowBatch(6000))
			return calls(capacity(4, lowBatch(1)), callRate(8, 1, lowBatch(6)), tokens) / calls(tokens)
		}},
		{"use of a rate beside slots", 96, func(tr trial) float64 {
			g := &group{name: "a", length: .02, workers: 16}
			tr.pool(capacity(100), callRate(40, 1)).play(2, 12, g)
			return g.calls / 40
		}},
		{"part of a small team with different keys", 45, func(tr trial) float64 {
			smallTeam := func(tight, loose policy.Limit) *group {
				tight.Key = []string{"request.headers['team']"}
				small := &group{name: "a", workers: 8, team: "x"}
				tr.pool(tight, loose).play(20, 60, small, &group{name: "b", workers: 18, keys: 3, team: "y"})
				return small
			}
			return min(smallTeam(callRate(8, 2), capacity(12)).calls, smallTeam(capacity(8), callRate(12, 2)).slots) / 8
		}},
		{"part of what is due at random limits", 70, randomLimits},
	})
}

// randomLimits has greedy clients at three limits of similar tightness. Each is due its weight's part of at least one.
func randomLimits(tr trial) float64 {
	r := tr.random()
	between := func(a, b float64) float64 { return a * math.Pow(b/a, r.Float64()) }
	pick := func(all ...int64) int64 { return all[r.IntN(len(all))] }
	slots := float64(pick(4, 8, 16))
	var groups []*group
	var weights []policy.Override
	sum := 0.0
	for i := range 2 + r.IntN(3) {
		name := fmt.Sprint(i)
		groups = append(groups, &group{name: name, length: between(.3, 4), spread: .5, workers: int(slots) + 2, cost: limit.Amount(between(100, 2000)), upTo: 60})
		weights = append(weights, weighted(name, pick(1, 1, 3)))
		sum += float64(weights[i].Weight)
	}
	calls := slots * between(.4, 2.5)
	tokens := slots * between(200, 1200)
	p := tr.pool(capacity(int64(slots), weights...), callRate(calls, pick(1, 5), weights...), tokenRate(tokens, pick(2000, 8000), weights...))
	p.play(30, 30+1200/slots, groups...)
	worst := math.Inf(1)
	for i, g := range groups {
		worst = min(worst, max(g.slots/slots, g.calls/calls, g.tokens/tokens)*sum/float64(weights[i].Weight))
	}
	return worst
}

func TestSharesFollowRealUsage(t *testing.T) {
	smallerPart := func(cost, real limit.Amount) func(trial) float64 {
		return func(tr trial) float64 {
			a := &group{name: "a", length: .55, workers: 16, cost: cost, real: real, upTo: 60}
			b := &group{name: "b", length: .55, workers: 16, cost: 1000, real: 1000, upTo: 60}
			tr.pool(tokenRate(2000, 8000)).play(40, 160, a, b)
			return min(a.tokens, b.tokens) / 2000
		}
	}
	modelParts := func(gold, other, expected int64) func(trial) float64 {
		return func(tr trial) float64 {
			a := &group{name: "gold", length: 2, workers: 24, usage: gold, expected: expected, upTo: 60}
			b := &group{name: "other", length: 2, workers: 24, usage: other, expected: expected, upTo: 60}
			tr.pool(modelRate(2000, 8000, weighted("gold", 3))).play(40, 160, a, b)
			return 1 - max(math.Abs(a.tokens/2000-.75), math.Abs(b.tokens/2000-.25))
		}
	}
	checkLaws(t, []law{
		{"smaller part if one team estimates fivefold", 45, smallerPart(1000, 200)},
		{"smaller part if one team estimates a tenth", 45, smallerPart(100, 1000)},
		{"accuracy for a model if the heavier team has small calls", 95, modelParts(200, 1000, 1500)},
		{"accuracy for a model if it has large calls, and no body is read", 95, modelParts(1000, 200, 0)},
		{"part of a minimum with fivefold estimates", 85, func(tr trial) float64 {
			batch := &group{name: "batch", length: 2, workers: 8, cost: 1000, real: 200, upTo: 60}
			tr.pool(tokenRate(2000, 4000, lowBatch(60*400))).play(20, 100, batch, &group{name: "b", workers: 8, cost: 500, upTo: 60})
			return min(batch.tokens/400, 400/batch.tokens)
		}},
		{"use of a rate with a burst of four cautious estimates", 90, func(tr trial) float64 {
			g := &group{name: "a", length: 5, workers: 20, cost: 2000, real: 400, upTo: 60}
			tr.pool(capacity(50), callRate(8, 1), tokenRate(1000, 8000)).play(60, 160, g)
			return g.tokens / 1000
		}},
	})
}

func TestOverloadEndsInAnswers(t *testing.T) {
	answers := func(keys int, load float64) func(trial) float64 {
		return func(tr trial) float64 {
			g := &group{name: "a", rate: 8 * load, keys: keys, patience: 5}
			tr.pool(capacity(8)).play(15, 165, g)
			return g.answers / 8
		}
	}
	workersServed := func(warm float64, disturbance group) func(trial) float64 {
		return func(tr trial) float64 {
			workers := &group{name: "a", workers: 16, spread: .12}
			others := disturbance
			tr.pool(capacity(4)).play(warm, warm+100, workers, &others)
			return workers.served()
		}
	}
	checkLaws(t, []law{
		{"answers for one key at load 1.5", 80, answers(1, 1.5)},
		{"answers for 80 keys at load 1.5", 80, answers(80, 1.5)},
		{"answers for a crowd at load 1.5", 80, answers(newKeys, 1.5)},
		{"answers for a crowd at load 4", 80, answers(newKeys, 4)},
		{"answers for 40 keys beside a rate that abandoned work reaches", 60, func(tr trial) float64 {
			g := &group{name: "a", rate: 10, keys: 40, patience: 3}
			tr.pool(capacity(4), callRate(5, 2)).play(0, 80, g)
			return g.answers / 4
		}},
		{"served after a spike with retries", 80, func(tr trial) float64 {
			g := &group{name: "a", rate: 6, keys: newKeys, patience: 5, retries: 2}
			tr.pool(capacity(8)).play(28, 78, g, &group{name: "b", rate: 16, keys: newKeys, patience: 5, begin: 10, end: 18})
			return g.served()
		}},
		{"answers for a crowd whose departures are hidden", 70, func(tr trial) float64 {
			g := &group{name: "a", length: .01, rate: 20, keys: newKeys, patience: 2, hidden: true}
			tr.pool(callRate(10, 5)).play(10, 160, g)
			return g.answers / 10
		}},
		{"workers served after ten requests gave up", 100, workersServed(10, group{name: "a", rate: 1, batch: 10, patience: .5, begin: 20, end: 20.5})},
		{"workers served 35 s after the visit of a neighbour", 100, workersServed(63, group{name: "b", workers: 16, begin: 20, end: 28})},
		{"High served in a queue that is full of Low", 99, func(tr trial) float64 {
			l := capacity(8, policy.Override{Key: []string{"high"}, Priority: "High"}, policy.Override{Key: []string{"low-*"}, Priority: "Low"})
			l.Wait.Requests = 50
			high := &group{name: "high", length: .5, rate: .3, batch: 6}
			tr.pool(l).play(6, 40, high, &group{name: "low", rate: 25, keys: newKeys})
			return high.served()
		}},
		{"slots busy", 95, func(tr trial) float64 {
			g := &group{name: "a", rate: 10, keys: newKeys}
			tr.pool(capacity(8)).play(20, 100, g)
			return g.slots / 8
		}},
	})
}

func TestSharesAreGuaranteed(t *testing.T) {
	besideStreams := func(tr trial) (checkout, batch *group) {
		checkout = &group{name: "checkout", length: .1, rate: 1, batch: 1}
		batch = &group{name: "batch", length: 30, workers: 10, begin: 3}
		tr.pool(capacity(8, reserved("checkout", 2), lowBatch(0))).play(3, 33, checkout, batch)
		return checkout, batch
	}
	partOfDue := func(tr trial, due float64, heavy, others *group) float64 {
		tr.pool(capacity(8, weighted(heavy.name, 10))).play(20, 80, heavy, others)
		return heavy.slots / due
	}
	checkLaws(t, []law{
		{"reserved minimum served beside streams", 99, func(tr trial) float64 {
			checkout, _ := besideStreams(tr)
			return checkout.served()
		}},
		{"slots busy beside a reserved minimum", 70, func(tr trial) float64 {
			checkout, batch := besideStreams(tr)
			return (checkout.slots + batch.slots) / 8
		}},
		{"part of what is due to weight 10 in a crowd", 85, func(tr trial) float64 {
			return partOfDue(tr, 2, &group{name: "a", length: .4, workers: 4}, &group{name: "b", length: .4, workers: 30, keys: newKeys})
		}},
		{"part of what is due to weight 10 beside ten of 1", 90, func(tr trial) float64 {
			return partOfDue(tr, 4, &group{name: "a", length: .3, workers: 12}, &group{name: "b", length: .3, workers: 20, keys: 10})
		}},
	})
}
