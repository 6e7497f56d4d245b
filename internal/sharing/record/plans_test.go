package record

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// The cell of the small plan is the latest one, so its tokens count last, although they were used first.
func TestABucketKeepsItsUsageWhenASmallerPlanReturns(t *testing.T) {
	small, large := exact(bucket(100, 365*day)), exact(bucket(120, 365*day))
	n := lone(1)
	n.take(start, small, 100)
	n.take(start.Add(sec), large, 20)
	n.take(start.Add(2*sec), small, 1)
	expectUsed(t, n, start.Add(3*sec), small, 100)
	expectUsed(t, n, start.Add(3*sec), large, 120)
}

func TestABucketRefillsByItsSmallerPlan(t *testing.T) {
	small, large := exact(bucket(600, 10*hour)), exact(bucket(6000, 10*hour)) // the small one refills a token each minute
	n := lone(1)
	n.take(start, large, 1000)
	admitted := 0
	for passed := limit.Span(0); passed <= 10*minute; passed += 10 * sec {
		now := start.Add(passed)
		if n.take(now, small, 1) {
			admitted++
		}
		n.with(key, func(_ *shard, r *record) { r.cached.rule = nil }) // as after entries of another node
	}
	if admitted != 10 {
		t.Errorf("%d requests were admitted in 10 minutes, want 10", admitted)
	}
}

// Nothing refills during a run, so under the largest plan all tokens must count, whichever plans have come in between.
func TestTheLargestPlanCountsAllUsage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		isBucket := rapid.Bool().Draw(t, "bucket")
		isExact := rapid.Bool().Draw(t, "exact")
		var plans []*Rule
		for _, size := range []limit.Amount{10, 30, 100} {
			p := monthly(size).Params
			if isBucket {
				p = ruleOf(decide.TokenBucket(1, 365*day, size)).Params
			}
			plans = append(plans, NewRule(1, 0, p, isExact))
		}
		n := lone(1)
		now := start
		var open []*Ticket
		used := limit.Amount(0)
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			now = now.Add(rapid.SampledFrom([]limit.Span{ms, 5 * sec, 9 * hour, 2 * day}).Draw(t, "pause"))
			cost := limit.Amount(rapid.IntRange(1, 40).Draw(t, "cost"))
			step := rapid.SampledFrom([]string{"take", "reserve", "settle", "compact"}).Draw(t, "step")
			switch {
			case step == "settle" && len(open) > 0:
				n.Settle(now, open[0], cost, nil)
				used += cost - open[0].Estimate()
				open = open[1:]
			case step == "compact":
				n.with(key, func(sh *shard, r *record) { n.compact(now, n.view.Load(), sh, r) })
			default:
				c := Charge{Key: key, Rule: plans[rapid.IntRange(0, 2).Draw(t, "plan")], Cost: 1 + cost/4}
				if step == "reserve" {
					c.Hold = &Hold{Deadline: now.Add(40 * day)}
				}
				n.Take(now, &c)
				if c.Admitted {
					used += c.Cost
				}
				if c.Admitted && c.Hold != nil {
					open = append(open, c.Hold.Ticket)
				}
			}
		}
		largest := &plans[2].Params
		here := largest.Used(n.Look(now, key, plans[2]), now)
		copied := n.entriesOf(key).used(now, plans[2])
		if want := min(used, 100); min(here, 100) != want || min(copied, 100) != want {
			t.Fatalf("%d tokens count at the node and %d in a copy, want %d", here, copied, want)
		}
	})
}

func TestLastKnownHasTheQuotaAndStartDayOfTheLatestRequest(t *testing.T) {
	rule := monthly(100)
	rule.PerClient = true
	own := rule.With(500, 15)
	n := lone(0)
	n.take(start, own, 1)
	if got := n.LastKnown(start, key, rule); got.Params != own.Params {
		t.Errorf("%d requests from day %d, want 500 from day 15", got.Params.Requests(), got.Params.StartDay())
	}
	if n.LastKnown(start, keyOf(1), rule) != rule {
		t.Error("an unknown client does not get the limit's own rule")
	}
}

// A client uses up its quota, and then a higher one. Back at the first quota, it owes nothing.
func TestARevertedRaiseLeavesNoDebt(t *testing.T) {
	for name, c := range map[string]struct{ small, large *Rule }{
		"a bucket":                    {bucket(5, day), bucket(30, day)},
		"a window":                    {monthly(5), monthly(30)},
		"a window with its start day": {monthly(5), monthly(30).With(30, 20)},
	} {
		t.Run(name, func(t *testing.T) {
			n := lone(1)
			now := start
			for range 3 * maxCellsOfRule {
				for _, rule := range []*Rule{c.small, c.large, c.small} {
					now = now.Add(sec)
					for n.take(now, rule, 1) {
					}
				}
				if got := n.entriesOf(key).used(now, c.small); got != 5 {
					t.Fatalf("after %v, %d tokens count, want 5", now.Sub(start).Duration(), got)
				}
			}
		})
	}
}

func TestAClientThatAlternatesBetweenPlansGetsFewCells(t *testing.T) {
	plans := []*Rule{bucket(5000, day), bucket(30_000, day)}
	n := lone(1)
	for i := range 1000 {
		n.take(start.Add(limit.Span(i)*10*ms), plans[i%2], 1)
	}
	if got := len(n.entriesOf(key)); got > maxCellsOfRule+1 {
		t.Errorf("the record has %d entries, want at most %d", got, maxCellsOfRule+1)
	}
}
